package backupsource

import (
	"encoding/json"
	"strings"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
)

// Handler runs the BACKUP commands.
type Handler struct {
	Source    *Source
	Encrypted bool // the client uses TLS
}

// Commands returns BACKUP.
func Commands() []admin.Command[Handler] {
	const flags = command.Admin | command.NoScript | command.NoAsyncLoading | command.NoMulti | command.Unbounded
	return []admin.Command[Handler]{{Command: command.Command{
		Name: "BACKUP", Group: "server", Since: "7.2.0", Complexity: "Depends on subcommand.",
		Summary: "Provides the operations that the backup tool uses.",
		Flags:   flags,
	}, Subcommands: []admin.Command[Handler]{
		{Command: command.Command{
			Name: "BEGIN", Group: "server", Since: "7.2.0", Complexity: "O(1)",
			Syntax:  "partition [count [RULES version]]",
			Summary: "Starts a snapshot of a partition.",
			Notes: []string{"The JSON reply gives the snapshot's ID and identifies the node that holds the snapshot.",
				"The command fails unless count is the current number of partitions. After a split, count is required for partition 0. With colocated prefixes, RULES must give the version that BACKUP SHARED reports.",
				"To capture all partitions of a cluster at the same instant, use BACKUP BEGIN ALL. The reply lists one snapshot per node. A node's snapshot contains a separate RDB file for each partition. BACKUP READ returns these files in chunks, and may switch to another file between calls."},
			Flags: flags,
		}, Run: Handler.begin, Traits: admin.Lingers},
		{Command: command.Command{
			Name: "END", Group: "server", Since: "7.2.0", Complexity: "O(1)",
			Syntax:  "node copy",
			Summary: "Cancels a snapshot that has not been read completely.",
			Flags:   flags | command.AllowBusy,
		}, Run: Handler.end, Traits: admin.Lingers},
		{Command: command.Command{
			Name: "READ", Group: "server", Since: "7.2.0", Complexity: "O(N) where N is the size of a chunk",
			Syntax:  "node copy",
			Summary: "Returns the next chunk of a snapshot in RDB format.",
			Notes:   []string{"Call BACKUP READ repeatedly. A null reply marks the end of the snapshot."},
			Flags:   flags | command.AllowBusy, // a script on a full node may be waiting for the reader
		}, Run: Handler.read, Traits: admin.Lingers},
		{Command: command.Command{
			Name: "SHARED", Group: "server", Since: "7.2.0", Complexity: "O(N) where N is the total number of users, functions and prefix rules",
			Summary: "Exports settings, users, functions and prefix rules as JSON, for use in a backup.",
			Flags:   flags,
		}, Run: Handler.shared},
	}}}
}

func (h Handler) begin(c *engine.Call) {
	all := strings.EqualFold(string(c.Args[2]), "ALL")
	expected, err := admin.ParseExpectedLayout(c.Args[3:])
	if err != nil || all && len(c.Args) > 3 {
		c.Out.Error(protocol.ErrSyntax)
		return
	}
	if all {
		streams, err := h.Source.copier.beginAll()
		if err != nil {
			c.Out.Error(err)
			return
		}
		replyJSON(c.Out, streams)
		return
	}
	p, ok := protocol.ParseInt(c.Args[2])
	if !ok || p < 0 || p >= int64(h.Source.copier.partitions()) {
		c.Out.Error(errNoPartition(h.Source.copier.partitions()))
		return
	}
	mark, err := h.Source.beginChecked(int(p), expected)
	if err != nil {
		c.Out.Error(err)
		return
	}
	replyJSON(c.Out, mark)
}

func (h Handler) end(c *engine.Call) {
	number, ok := protocol.ParseInt(c.Args[3])
	if !ok {
		c.Out.Error(protocol.ErrNotInteger)
		return
	}
	h.Source.End(string(c.Args[2]), uint64(number))
	c.Out.OK()
}

func (h Handler) read(c *engine.Call) {
	number, ok := protocol.ParseInt(c.Args[3])
	if !ok {
		c.Out.Error(protocol.ErrNotInteger)
		return
	}
	chunk, err := h.Source.Read(string(c.Args[2]), uint64(number))
	switch {
	case err != nil:
		c.Out.Error(err)
	case chunk == nil:
		c.Out.Null()
	default:
		c.Out.BulkPinned(chunkReply(chunk))
	}
}

func (h Handler) shared(c *engine.Call) { replyJSON(c.Out, h.Source.shared(h.Encrypted)) }

func replyJSON(out *protocol.Writer, v any) {
	b, err := json.Marshal(v)
	if err != nil {
		out.Error(admin.ErrCluster(err))
		return
	}
	out.Bulk(b)
}

// chunkReply lets a chunk be sent without copying it.
type chunkReply []byte

func (r chunkReply) Bytes() []byte { return r }
func (chunkReply) Release()        {}
