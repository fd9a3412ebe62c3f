package mirroring

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/internal/argv"
	"github.com/cachedserver/cached/server/mirror"
)

// Handler runs one MIRROR command.
type Handler struct {
	Mirrors  *Mirrors
	Metadata Metadata // not used on a standalone node
}

// Metadata changes the cluster metadata.
type Metadata interface {
	// Propose commits the command that plan derives from the metadata, and calls plan again after a conflict.
	Propose(plan func(*meta.State) (meta.Command, error)) error
}

// Commands returns the MIRROR command. The commands that carry mirrored data are in package command.
func Commands() []admin.Command[Handler] {
	const flags = command.Admin | command.NoScript | command.NoMulti | command.Unbounded
	return []admin.Command[Handler]{{Command: command.Command{
		Name: "MIRROR", Group: "mirror", Since: "7.2.0", Complexity: "Depends on subcommand.",
		Summary: "Manages the mirroring of keys to another cluster.",
	}, Subcommands: []admin.Command[Handler]{
		{Command: command.Command{
			Name: "ADD", Group: "mirror", Since: "7.2.0", Complexity: "O(1)",
			Syntax:  "name addresses <PREFIX prefix [PREFIX prefix ...]> [MODE <VALUES | INVALIDATE>] [AUTH user password] [CACERT certificates] [RESUME]",
			Summary: "Creates a mirror, which continuously copies keys with the given prefixes to another cluster.",
			Flags:   flags,
			Notes: []string{"An existing mirror with the same name is replaced, and all keys are sent again. With RESUME, the mirror continues from its position if its prefixes and mode are unchanged.",
				"To mirror in both directions, run the command on both clusters.",
				"CACERT takes the text of the target's CA certificates in PEM format. The mirror then uses TLS, trusts only these CAs, and verifies the host in each address. No other connection trusts them. Without CACERT, the mirror uses TLS if `tls-replication` is yes.",
				"MODE INVALIDATE [deletes changed keys](../operate/mirrors.md#mirror-invalidations-only) on the target instead of copying their values."},
		}, Run: inCluster(Handler.add), Secret: Handler.isPassword},
		{Command: command.Command{
			Name: "DEL", Group: "mirror", Since: "7.2.0", Complexity: "O(1)",
			Syntax:  "name",
			Summary: "Removes a mirror; keys that were already copied remain in the target cluster.",
			Flags:   flags,
		}, Run: inCluster(Handler.del)},
		{Command: command.Command{
			Name: "HELLO", Group: "mirror", Since: "7.2.0", Complexity: "O(N) where N is the number of partitions",
			Syntax:  "[incarnation [cluster]]",
			Summary: "Returns this cluster's ID and current time.",
			Notes: []string{"Only a source cluster sends this command.",
				"With the source's `incarnation`, the reply lists the prefixes that this cluster mirrors back to it, each with the time before which all writes have been delivered.",
				"With the source's `cluster` ID too, the reply describes the mirrors back to it: their state, the number of changes sent, and their lag in milliseconds."},
			Flags: command.AnyUser | command.NoScript | command.NoMulti | command.Unbounded,
		}, Run: inCluster(Handler.hello)},
		{Command: command.Command{
			Name: "LIST", Group: "mirror", Since: "7.2.0", Complexity: "O(N) where N is the number of mirrors",
			Summary: "Lists all mirrors and their lag.",
			Flags:   flags,
		}, Run: inCluster(Handler.list)},
		{Command: command.Command{
			Name: "RESYNC", Group: "mirror", Since: "7.2.0", Complexity: "O(1)",
			Syntax:  "name",
			Summary: "Resends all mirrored keys to the target cluster.",
			Flags:   flags,
		}, Run: inCluster(Handler.resync)},
	}}}
}

// inCluster wraps a handler so that it fails unless the node runs in a cluster.
func inCluster(run func(Handler, *engine.Call)) func(Handler, *engine.Call) {
	return func(h Handler, c *engine.Call) {
		if h.Mirrors.o.Member.Node() == nil {
			c.Out.Error(admin.ErrStandalone)
			return
		}
		run(h, c)
	}
}

// isPassword reports whether argument i is the password after AUTH.
func (Handler) isPassword(args [][]byte, i int) bool {
	return i > 5 && argv.Is(args[i-2], "AUTH")
}

func (h Handler) add(c *engine.Call) {
	d, err := parseDefinition(c.Args)
	if err != nil {
		c.Out.Error(err)
		return
	}
	h.edit(c, func(*definition) (*definition, error) {
		next := d // a copy, because the edit may be retried
		return &next, nil
	})
}

func (h Handler) del(c *engine.Call) {
	h.edit(c, func(current *definition) (*definition, error) {
		if current == nil {
			return nil, errNotFound(c.Args[2])
		}
		return nil, nil
	})
}

// resync stores the same definition under a new version.
func (h Handler) resync(c *engine.Call) {
	h.edit(c, func(current *definition) (*definition, error) {
		if current == nil {
			return nil, errNotFound(c.Args[2])
		}
		return current, nil
	})
}

// edit commits a change to the mirror that the call names, and replies.
func (h Handler) edit(c *engine.Call, edit editFunc) {
	name, err := parseName(c.Args[2])
	if err == nil {
		err = h.Metadata.Propose(func(s *meta.State) (meta.Command, error) { return editCommand(s, name, edit) })
	}
	if err != nil {
		c.Out.Error(err)
		return
	}
	c.Out.OK()
}

// hello identifies this cluster. It fails until the partitions are known, because an answer that changes
// later would make the source resend all keys.
func (h Handler) hello(c *engine.Call) {
	m := h.Mirrors
	if !m.shards.Up() || len(m.o.Member.Node().Topology().Partitions) == 0 {
		c.Out.Error(protocol.ErrLoading)
		return
	}
	if len(c.Args) == 4 {
		h.reportBacklog(c)
		return
	}
	if len(c.Args) > 2 {
		h.listDelivered(c)
		return
	}

	c.Out.Array(4)
	c.Out.BulkString(strconv.FormatUint(m.shards.ClusterNumber(), 10))
	c.Out.BulkString(strconv.FormatUint(m.shards.Life(), 10))
	c.Out.Int(m.o.Now().UnixMilli())
	c.Out.Int(int64(m.o.Member.Node().Feature()))
}

// reportBacklog tells a cluster that has returned from an outage whether it has caught up with this one.
func (h Handler) reportBacklog(c *engine.Call) {
	life, err := strconv.ParseUint(string(c.Args[2]), 10, 64)
	number, err2 := strconv.ParseUint(string(c.Args[3]), 10, 64)
	if err != nil || err2 != nil {
		c.Out.Error(protocol.ErrSyntax)
		return
	}

	var list []mirror.Figures
	figures := h.Mirrors.clusterFigures()
	for name, encoded := range h.Mirrors.o.Member.Node().Meta().Mirrors { // order: the results are a sum and a maximum
		if d, _ := decodeDefinition(encoded); d.Mode != modeInvalidate {
			list = append(list, figures[name])
		}
	}
	state, sent, lag := mirror.Backlog(list, life, number)
	c.Out.Array(3)
	c.Out.Int(state)
	c.Out.Int(sent)
	c.Out.Int(lag.Milliseconds())
}

// listDelivered replies with the prefixes whose values the caller's cluster has received from this one.
func (h Handler) listDelivered(c *engine.Call) {
	life, err := strconv.ParseUint(string(c.Args[2]), 10, 64)
	if err != nil || len(c.Args) > 3 {
		c.Out.Error(protocol.ErrSyntax)
		return
	}

	all, figures := h.Mirrors.o.Member.Node().Meta().Mirrors, h.Mirrors.clusterFigures()
	delivered := map[string]int64{}
	for name, encoded := range all {
		d, _ := decodeDefinition(encoded)
		f := figures[name]
		if d.Mode == modeInvalidate {
			continue
		}
		if strings.Contains(f.Led, "0") {
			c.Out.Error(errNoLeader)
			return
		}

		until, returns := f.Delivered[life]
		if len(f.Delivered) > 1 { // some partitions have yet to reach this incarnation
			until = 0
		}
		for _, prefix := range d.Prefixes {
			if returns {
				delivered[prefix] = max(delivered[prefix], until)
			}
		}
	}

	c.Out.Array(2 * len(delivered))
	for _, prefix := range slices.Sorted(maps.Keys(delivered)) {
		c.Out.BulkString(prefix)
		c.Out.Int(delivered[prefix])
	}
}

const errNoLeader = protocol.Error("TRYAGAIN a partition has no leader, so the progress of its mirrors is unknown")

func (h Handler) list(c *engine.Call) {
	all := h.Mirrors.o.Member.Node().Meta().Mirrors
	figures := h.Mirrors.clusterFigures()
	out := c.Out
	text := func(name, value string) { out.BulkString(name); out.BulkString(value) }
	number := func(name string, n int64) { out.BulkString(name); out.Int(n) }
	out.Array(len(all))
	for _, name := range slices.Sorted(maps.Keys(all)) {
		d, _ := decodeDefinition(all[name]) // a definition from a later release still shows its name and statistics
		f := figures[name]
		out.Map(15)
		text("name", name)
		text("addresses", strings.Join(d.Addresses, ","))
		out.BulkString("prefixes")
		out.Array(len(d.Prefixes))
		for _, prefix := range d.Prefixes {
			out.BulkString(prefix)
		}
		text("mode", d.Mode)
		text("user", d.User)
		number("lag-ms", f.Lag.Milliseconds())
		number("to-send", f.ToSend)
		number("sent", f.Sent)
		number("lost", f.Lost)
		number("dropped", f.Dropped)
		number("clock-off-ms", f.ClockOff.Round(time.Millisecond).Milliseconds())
		text("fault", f.Fault)
		number("refused", f.Refused)
		text("refusal", f.Refusal)
		text("warning", strings.TrimSpace(f.Undecided+" "+f.Warning))
	}
}
