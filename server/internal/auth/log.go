package auth

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/acl"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/internal/argv"
)

// Peers extends ACL LOG to the other nodes of a cluster.
type Peers interface {
	// Ask passes a request to ServeLog on the other nodes, and calls take for each reply that arrives in time.
	Ask(request []byte, take func(reply []byte))
	// IDBase returns the offset that makes this node's entry IDs unique in the cluster.
	IDBase() uint64
}

// A request to ServeLog starts with one of these bytes. The caller's node has checked permissions.
const (
	opReadLog  uint8 = iota // a uvarint count follows; the reply is the entries, newest first
	opResetLog              // the reply is empty
)

func (h Handler) showLog(c *engine.Call) {
	count := int64(10)
	switch {
	case len(c.Args) > 3:
		c.Out.Error(admin.ErrSubcommand(c))
		return
	case len(c.Args) == 3 && argv.Is(c.Args[2], "RESET"):
		h.Authority.denials.Reset()
		if h.Peers != nil {
			h.Peers.Ask([]byte{opResetLog}, func([]byte) {})
		}
		c.Out.OK()
		return
	case len(c.Args) == 3:
		var ok bool
		if count, ok = protocol.ParseInt(c.Args[2]); !ok {
			c.Out.Error(protocol.ErrNotInteger)
			return
		}
	}
	entries := h.lastDenials(int(min(max(count, 0), math.MaxInt32)))
	c.Out.Array(len(entries))
	for _, e := range entries {
		writeDenial(c.Out, e, c.Now)
	}
}

func writeDenial(out *protocol.Writer, e *acl.Entry, now int64) {
	text := func(name, value string) {
		out.BulkString(name)
		out.BulkString(value)
	}
	number := func(name string, n int64) {
		out.BulkString(name)
		out.Int(n)
	}
	out.Map(10)
	number("count", e.Count)
	text("reason", e.Reason.String())
	text("context", e.Context)
	text("object", e.Object)
	text("username", e.Username)
	out.BulkString("age-seconds")
	out.Double(float64(max(now-e.Updated, 0)) / 1000) // another node's clock may be ahead
	text("client-info", e.Client)
	number("entry-id", e.ID)
	number("timestamp-created", e.Created)
	number("timestamp-last-updated", e.Updated)
}

// lastDenials returns the newest count entries of the nodes that the command covers, newest first.
func (h Handler) lastDenials(count int) (entries []*acl.Entry) {
	if h.Peers == nil {
		return h.Authority.denials.Last(count)
	}
	request := pack.AppendUvarints([]byte{opReadLog}, uint64(count))
	take := func(reply []byte) { entries = append(entries, decodeDenials(reply)...) }
	take(h.Authority.ServeLog(request, h.Peers.IDBase()))
	h.Peers.Ask(request, take)
	slices.SortStableFunc(entries, func(a, b *acl.Entry) int { return cmp.Compare(b.Updated, a.Updated) })
	return entries[:min(count, len(entries))]
}

// ServeLog runs this node's part of a cluster-wide ACL LOG. It adds idBase to the entry IDs.
func (a *Authority) ServeLog(request []byte, idBase uint64) (reply []byte) {
	in := pack.Reader{Rest: request}
	switch in.Byte() {
	case opResetLog:
		a.denials.Reset()
	case opReadLog:
		for _, e := range a.denials.Last(int(min(in.Uvarint(), math.MaxInt32))) {
			reply = append(reply, byte(e.Reason))
			for _, text := range []string{e.Context, e.Object, e.Username, e.Client} {
				reply = pack.AppendBytes(reply, text)
			}
			for _, n := range []int64{int64(idBase) + e.ID, e.Count, e.Created, e.Updated} {
				reply = binary.AppendVarint(reply, n)
			}
		}
	}
	return reply
}

// decodeDenials returns the valid entries in a reply of ServeLog.
func decodeDenials(reply []byte) (entries []*acl.Entry) {
	for in := (pack.Reader{Rest: reply}); in.More(); {
		e := &acl.Entry{
			Reason: acl.Reason(in.Byte()), Context: in.Text(), Object: in.Text(), Username: in.Text(), Client: in.Text(),
			ID: in.Varint(), Count: in.Varint(), Created: in.Varint(), Updated: in.Varint(),
		}
		if !in.Bad && e.Reason <= acl.ByDatabase {
			entries = append(entries, e)
		}
	}
	return entries
}
