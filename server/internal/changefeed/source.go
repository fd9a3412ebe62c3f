// Package changefeed serves the FEED commands, through which `cached migrate` reads a running cluster.
//
// A feed is a snapshot of one partition followed by its committed changes, in the format of Redis
// replication. The partition's leader serves it. A feed cannot be resumed: it ends when its reader falls
// too far behind or the leader changes. For the cutover, the package also fences the cluster against writes.
//
// Package replica decides which changes are committed, and package replicate turns them into Redis commands.
// docs/reference/protocol.md describes the protocol.
package changefeed

import (
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/internal/membership"
	"github.com/cachedserver/cached/server/persist"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/shard"
	"github.com/cachedserver/cached/server/store"
)

const (
	// waitTimeout limits how long a command waits for a busy partition.
	waitTimeout = 10 * time.Second
	// defaultLimit is the default hard limit of client-output-buffer-limit for replicas.
	defaultLimit = 256 << 20
	// keptEndings is how many ended feeds FEED OFFSET can explain.
	keptEndings = 64
)

// Options are the dependencies of a Source.
type Options struct {
	Config    *config.Config
	Keyspace  *store.Keyspace
	Disk      *persist.Disk
	Table     *command.Table
	Libraries func() ([]byte, error) // returns the reply to FUNCTION DUMP
	Room      func() int64           // returns the memory that the feeds may hold on a full node
	Logger    *slog.Logger

	Shards   *shard.Log // nil on a standalone node
	Member   *membership.Membership
	Metadata Metadata
}

// Metadata changes the cluster's metadata, and applies it on this node.
type Metadata interface {
	Propose(plan func(*meta.State) (meta.Command, error)) error
	Adopt(*meta.State)
}

// Source holds the feeds of a node.
type Source struct {
	o Options

	mu      sync.Mutex // guards the fields below; taken with stripes locked
	feeds   []*feed
	endings []ending // of the most recent feeds, oldest first
}

// ending records why a feed has ended.
type ending struct {
	id  string
	err error
}

// New returns a Source without feeds.
func New(o Options) *Source { return &Source{o: o} }

// RecordLibraries adds the current function libraries to the feeds of partition 0.
func (s *Source) RecordLibraries() {
	for _, f := range s.list() {
		if f.partition != 0 {
			continue
		}
		if payload, err := s.o.Libraries(); err != nil {
			f.End(err)
		} else {
			f.tell([]byte("FUNCTION"), []byte("RESTORE"), payload, []byte("FLUSH"))
		}
	}
}

func (s *Source) list() []*feed {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.feeds)
}

func (s *Source) add(f *feed) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.feeds = append(s.feeds, f)
}

// remove forgets a feed that has ended, except for the reason.
func (s *Source) remove(f *feed) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.feeds = slices.DeleteFunc(s.feeds, func(other *feed) bool { return other == f })
	s.endings = append(s.endings[max(0, len(s.endings)-keptEndings+1):], ending{f.id, f.err()})
}

// find returns a feed that is open, or the reason why it is not.
func (s *Source) find(partition int, id string) (*feed, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, f := range s.feeds {
		if f.id == id && f.partition == partition {
			return f, f.err()
		}
	}
	for _, e := range s.endings {
		if e.id == id {
			return nil, e.err
		}
	}
	return nil, errNoFeed(partition)
}

// memoryLimit returns how many bytes the feeds may hold together, or 0 if there is no limit. full reports
// that the limit is lower because the feeds displace keys.
func (s *Source) memoryLimit() (limit int64, full bool) {
	limit, share := s.o.Config.OutputLimits().Replica.Hard, reserve.FeedBacklog.Of(s.o.Keyspace.MaxMemory())
	if ks := s.o.Keyspace; share > 0 && limit == defaultLimit && ks.Evicts() && -ks.Over() < reserve.NearlyFull.Of(ks.MaxMemory()) {
		share, full = min(share, s.o.Room()), true
	}
	if limit == 0 || share == 0 {
		return max(limit, share), full
	}
	return min(limit, share), full
}

// enforceLimit ends the feed that is furthest behind if the open feeds exceed the memory limit.
func (s *Source) enforceLimit() { s.endSlowest(s.memoryLimit()) }

// Shed ends the feed that is furthest behind if the feeds hold more than limit, and returns the bytes that this frees.
func (s *Source) Shed(limit int64) (freed int64) { return s.endSlowest(limit, true) }

func (s *Source) endSlowest(limit int64, full bool) (freed int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var slowest *feed
	var total, most int64
	for _, f := range s.feeds {
		n := f.backlog()
		if sn := f.snapshot.Load(); full && sn != nil && n > 0 {
			n += sn.Copies() // they count twice, because evicting for them makes further copies
		}
		if total += n; n > most {
			slowest, most = f, n
		}
	}
	if limit == 0 || total <= limit {
		return 0
	}
	if slowest.End(errSlowReader(limit)); full {
		slowest.abort()
		if sn := slowest.snapshot.Load(); sn != nil {
			sn.Abort(store.ErrNoRoom) // evictions would make further copies until it is closed
		}
	}
	return most
}
