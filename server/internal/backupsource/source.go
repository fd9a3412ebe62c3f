// Package backupsource serves the BACKUP commands, through which `cached backup` reads a running node.
//
// The tool asks for a snapshot of one partition or of all, and reads it in chunks. Any node of
// a cluster accepts these requests and forwards them to the node that holds the snapshot.
// Package backup defines the formats and buffers the snapshots.
package backupsource

import (
	"cmp"
	"crypto/rand"
	"encoding/binary"
	"strings"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/server/acl"
	"github.com/cachedserver/cached/server/backup"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/internal/membership"
	"github.com/cachedserver/cached/server/persist"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/script"
	"github.com/cachedserver/cached/server/shard"
	"github.com/cachedserver/cached/server/store"
)

// Options are the dependencies of a Source.
type Options struct {
	Config   *config.Config
	Keyspace *store.Keyspace
	Disk     *persist.Disk
	Scripts  *script.Interpreter
	Users    *acl.Users
	Release  string
	Now      func() time.Time

	Shards *shard.Log // nil on a standalone node
	Member *membership.Membership
}

// Source takes snapshots for backups and hands out their chunks.
type Source struct {
	o       Options
	copies  *backup.Copies
	copier  copier
	streams atomic.Int32 // see Active
}

// copier is the behavior that differs between standalone and cluster nodes.
type copier interface {
	partitions() int
	begin(p int) (backup.Mark, error)
	beginAll() ([]backup.Stream, error)
	read(node string, number uint64) (chunk []byte, err error) // nil after the last chunk
	end(node string, number uint64)
	describe(b *backup.Shared, encrypted bool) // adds the settings and prefix rules
}

// markTimeout is how long a new snapshot waits for another snapshot of the same keys to be read.
const markTimeout = 5 * time.Second

// New returns a Source. The caller must close it.
func New(o Options) *Source {
	s := &Source{o: o, copies: backup.New(randomID()>>16, o.Keyspace.Account(reserve.Snapshots))} // shorter IDs are easier to type
	s.copier = standaloneCopier{s}
	if o.Shards != nil {
		s.copier = s.clusterCopier()
	}
	return s
}

func (s *Source) clusterCopier() clusterCopier { return clusterCopier{s, s.o.Shards, s.o.Member} }

// Register makes a cluster node serve backup requests from its peers.
func (s *Source) Register(node *cluster.Node) {
	node.Handle(membership.CallCopy, s.clusterCopier().serve)
}

// Begin starts a snapshot of partition p, which must exist.
func (s *Source) Begin(p int) (backup.Mark, error) { return s.copier.begin(p) }

// beginChecked is Begin for a client that expects a layout. It checks the snapshot instead of this node's
// layout, because a split can overtake the request on its way to the leader.
func (s *Source) beginChecked(p int, expected admin.ExpectedLayout) (backup.Mark, error) {
	mark, err := s.Begin(p)
	if err != nil {
		return mark, err
	}
	if err = expected.Check(p, cmp.Or(mark.Partitions, s.copier.partitions()), mark.Partitions != 0, mark.Rules); err != nil {
		s.End(mark.Node, mark.Copy)
	}
	return mark, err
}

// Active reports whether this cluster node is streaming a snapshot of a single partition.
func (s *Source) Active() bool { return s.streams.Load() > 0 }

// Read returns the next chunk of a snapshot that the given node holds, or nil after the last chunk.
func (s *Source) Read(node string, number uint64) ([]byte, error) { return s.copier.read(node, number) }

// End cancels a snapshot.
func (s *Source) End(node string, number uint64) { s.copier.end(node, number) }

// Close cancels all snapshots.
func (s *Source) Close() { s.copies.Close() }

// shared returns everything in a backup except the keys. It omits secret settings, and users' rules
// contain only the hashes of passwords.
func (s *Source) shared(encrypted bool) backup.Shared {
	b := backup.Shared{Release: s.o.Release, Partitions: s.copier.partitions(), Databases: int(s.o.Config.Int("databases")), Retention: s.configuredRetention()}
	for _, text := range s.o.Scripts.Loaded() {
		b.Scripts = append(b.Scripts, backup.Text(text))
	}
	for _, u := range s.o.Users.List() {
		b.Users = append(b.Users, backup.Text("user "+u.Name()+" "+u.Rules().Describe()))
	}
	for _, lib := range s.o.Scripts.Libraries() {
		b.Functions = append(b.Functions, backup.Text(lib.Code))
	}
	s.copier.describe(&b, encrypted)
	return b
}

func newPrefix(name, text string) backup.Prefix {
	return backup.Prefix{Name: backup.Text(name), Said: strings.TrimSpace(strings.TrimPrefix(text, "SET"))}
}

func randomID() uint64 {
	var b [8]byte
	rand.Read(b[:]) // never fails
	return binary.LittleEndian.Uint64(b[:])
}
