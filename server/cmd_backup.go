package server

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/backup"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
)

// backupCommands are what `cached backup` asks a running node. Any node of a cluster can be
// asked for any partition: it passes on what the partition's leader copies.
func backupCommands() []local {
	const flags = command.Admin | command.NoScript | command.NoAsyncLoading | command.NoMulti | command.Unbounded
	return []local{{Command: command.Command{
		Name: "BACKUP", Group: "server", Since: "7.2.0", Complexity: "Depends on subcommand.",
		Summary: "Provides the operations that the backup tool uses.",
		Flags:   flags,
	}, sub: []local{
		{Command: command.Command{
			Name: "BEGIN", Group: "server", Since: "7.2.0", Complexity: "O(1)",
			Syntax:  "partition",
			Summary: "Starts a snapshot of a partition.",
			Notes: []string{"The JSON reply contains the snapshot's ID and the node that holds the snapshot.",
				"In a cluster, pass ALL as the partition to take a snapshot of all partitions at one point in time. The reply then lists one snapshot per node. Each of these snapshots is a single stream that interleaves the RDB files of the node's partitions."},
			Flags: flags,
		}, run: (*session).backupBegin, lingers: true},
		{Command: command.Command{
			Name: "END", Group: "server", Since: "7.2.0", Complexity: "O(1)",
			Syntax:  "node copy",
			Summary: "Cancels a snapshot that has not been read completely.",
			Flags:   flags | command.AllowBusy,
		}, run: (*session).backupEnd, lingers: true},
		{Command: command.Command{
			Name: "READ", Group: "server", Since: "7.2.0", Complexity: "O(N) where N is the size of a chunk",
			Syntax:  "node copy",
			Summary: "Returns the next chunk of a snapshot in RDB format.",
			Notes:   []string{"After the last chunk, the reply contains no data."},
			Flags:   flags | command.AllowBusy, // a script on a full node may be waiting for the reader
		}, run: (*session).backupRead, lingers: true},
		{Command: command.Command{
			Name: "SHARED", Group: "server", Since: "7.2.0", Complexity: "O(N) with N users, functions and prefixes",
			Summary: "Exports settings, users, functions and prefix rules as JSON, for use in a backup.",
			Flags:   flags,
		}, run: (*session).backupShared},
	}}}
}

func (s *session) backupBegin(c *engine.Call) {
	if s.srv.shards != nil && strings.EqualFold(string(c.Args[2]), "ALL") {
		streams, err := clusterCopier{s.srv}.beginAll()
		if err != nil {
			c.Out.Error(err)
			return
		}
		replyJSON(c.Out, streams)
		return
	}
	p, ok := protocol.ParseInt(c.Args[2])
	if !ok || p < 0 || p >= int64(s.srv.copiedPartitions()) {
		c.Out.Error(errNoPartition)
		return
	}
	mark, err := s.srv.copier().begin(int(p))
	if err != nil {
		c.Out.Error(err)
		return
	}
	replyJSON(c.Out, mark)
}

func (s *session) backupRead(c *engine.Call) {
	number, ok := protocol.ParseInt(c.Args[3])
	if !ok {
		c.Out.Error(protocol.ErrNotInteger)
		return
	}
	piece, err := s.srv.copier().read(string(c.Args[2]), uint64(number))
	switch {
	case err != nil:
		c.Out.Error(err)
	case piece == nil:
		c.Out.Null()
	default:
		c.Out.BulkPinned(pieceReply(piece))
	}
}

func (s *session) backupEnd(c *engine.Call) {
	number, ok := protocol.ParseInt(c.Args[3])
	if !ok {
		c.Out.Error(protocol.ErrNotInteger)
		return
	}
	s.srv.copier().end(string(c.Args[2]), uint64(number))
	c.Out.OK()
}

func (s *session) backupShared(c *engine.Call) { replyJSON(c.Out, s.srv.sharedForBackup()) }

func replyJSON(out *protocol.Writer, v any) {
	b, err := json.Marshal(v)
	if err != nil {
		out.Error(admin.ErrCluster(err))
		return
	}
	out.Bulk(b)
}

// pieceReply is a piece on its way to the client.
type pieceReply []byte

func (p pieceReply) Bytes() []byte { return p }
func (pieceReply) Release()        {}

// copier makes copies, and hands out their pieces.
type copier interface {
	begin(p int) (backup.Mark, error)
	read(node string, number uint64) (piece []byte, err error) // nil at the end
	end(node string, number uint64)
}

func (srv *Server) copier() copier {
	if srv.shards != nil {
		return clusterCopier{srv}
	}
	return loneCopier{srv}
}

// copiedPartitions is how many a backup consists of.
func (srv *Server) copiedPartitions() int {
	if srv.shards != nil {
		return srv.shards.Partitions()
	}
	return 1
}

// markPatience is how long a copy waits for another snapshot of the same keys to be read.
const markPatience = 5 * time.Second

// loneCopier copies all keys of a node that is alone, at one instant.
type loneCopier struct{ srv *Server }

func (l loneCopier) begin(int) (backup.Mark, error) {
	ctx, cancel := context.WithTimeout(context.Background(), markPatience)
	defer cancel()
	sn, giveBack, err := l.srv.disk.Lend(ctx)
	if err != nil {
		return backup.Mark{}, errCopyWaits
	}
	sn.Origin, sn.Past = nil, l.srv.now().UnixMilli()
	marked, err := l.srv.ks.Snapshot()
	if err != nil {
		giveBack()
		return backup.Mark{}, errCopy(err)
	}
	number, err := l.srv.copies.Begin(func(ctx context.Context, out io.Writer) error {
		defer giveBack()
		_, err := sn.StreamMarked(ctx, marked, out)
		return err
	})
	if err != nil {
		marked.Close()
		giveBack()
		return backup.Mark{}, errCopy(err)
	}
	return backup.Mark{Copy: number, Keys: int64(marked.Keys()), Time: sn.Past}, nil
}

func (l loneCopier) read(_ string, number uint64) ([]byte, error) {
	piece, err := l.srv.copies.Next(number)
	if err != nil {
		return nil, errCopy(err)
	}
	return piece, nil
}

func (l loneCopier) end(_ string, number uint64) { l.srv.copies.End(number) }

// sharedForBackup is what a backup has beside keys. Secrets stay out of it: whoever restores
// has settings of that kind in a file of his own, and of passwords users' rules have the sums.
func (srv *Server) sharedForBackup() backup.Shared {
	b := backup.Shared{Release: Version, Partitions: srv.copiedPartitions()}
	for _, text := range srv.scripts.Loaded() {
		b.Scripts = append(b.Scripts, backup.Text(text))
	}
	for _, u := range srv.auth.Users().List() {
		b.Users = append(b.Users, backup.Text("user "+u.Name()+" "+u.Rules().Describe()))
	}
	for _, lib := range srv.scripts.Libraries() {
		b.Functions = append(b.Functions, backup.Text(lib.Code))
	}
	if srv.shards != nil {
		srv.describeCluster(&b)
		return b
	}
	b.Settings = map[string]string{}
	for _, pair := range srv.config.Changed() {
		if srv.config.Shared(pair.Name) != "" && !srv.config.Secret(pair.Name) {
			b.Settings[pair.Name] = pair.Value
		}
	}
	for _, p := range srv.ks.Ledgers()[0].Prefixes() {
		b.Prefixes = append(b.Prefixes, prefixForBackup(p.Name, command.SaidOf(&p)))
	}
	return b
}

func prefixForBackup(name, said string) backup.Prefix {
	return backup.Prefix{Name: backup.Text(name), Said: strings.TrimSpace(strings.TrimPrefix(said, "SET"))}
}

func sortPrefixes(list []backup.Prefix) {
	slices.SortFunc(list, func(x, y backup.Prefix) int { return cmp.Compare(x.Name, y.Name) })
}
