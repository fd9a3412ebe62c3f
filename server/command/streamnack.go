package command

import (
	"math"
	"strconv"

	"github.com/cachedserver/cached/server/value"
)

// ResolveFromMaster is like Resolve, but also accepts XNACK, which clients cannot use. XNACK shares
// the key specification, flags and statistics of XCLAIM.
func (t *Table) ResolveFromMaster(args [][]byte) (*Command, error) {
	const minArgs = 7 // XNACK key group mode IDS 1 id
	if len(args) < minArgs || !equalFold(args[0], "XNACK") {
		return t.Resolve(args)
	}
	cmd := *t.Find("xclaim")
	cmd.Run = xnack
	return &cmd, nil
}

// nackOptions are the arguments of XNACK.
type nackOptions struct {
	ids    []value.StreamID
	count  int64 // the new delivery count; -1 derives it from the current one
	silent bool  // the last delivery does not count
	force  bool  // entries that are not pending become pending
}

func readNackOptions(c *Call) (n nackOptions, ok bool) {
	n.count = -1
	o := c.options(4)
	switch mode := c.Args[3]; {
	case equalFold(mode, "SILENT"):
		n.silent = true
	case equalFold(mode, "FATAL"):
		n.count = math.MaxInt64
	case !equalFold(mode, "FAIL"):
		o.fail(ErrSyntax)
	}
	for o.next() {
		switch {
		case o.is("FORCE"):
			n.force = true
		case o.is("RETRYCOUNT"):
			n.count = o.natural(ErrSyntax)
		case o.is("IDS"):
			n.ids = n.ids[:0] // Redis uses the last list
			for left := o.natural(ErrSyntax); left > 0 && o.err == ""; left-- {
				n.ids = append(n.ids, o.streamID())
			}
		default:
			o.fail(ErrSyntax)
		}
	}
	return n, !o.failed()
}

// deliveries returns the delivery count of an entry after its release.
func (n *nackOptions) deliveries(before uint64) uint64 {
	switch {
	case n.count >= 0:
		return uint64(n.count)
	case n.silent && before > 0:
		return before - 1
	}
	return before
}

// xnack releases pending entries. Redis leaves them without an owner. Here they pass to the consumer
// with the empty name, with a delivery time of 0 so that any consumer can claim them immediately.
func xnack(c *Call) {
	n, ok := readNackOptions(c)
	if !ok {
		return
	}
	key, group := c.Args[1], c.Args[2]
	s, g, ok := c.findGroup(key, group, errNoGroup)
	if !ok {
		return
	}
	var owner *value.StreamConsumer
	var claims [][][]byte
	anyDeleted := false
	for _, id := range n.ids {
		p, pending := g.PendingEntry(id)
		exists := s.Has(id)
		if !pending && !(n.force && exists) {
			continue
		}
		if owner == nil {
			owner, _ = c.consumer(g, key, nil)
		}
		count := n.deliveries(p.Count)
		owner.Deliver(id, 0, count)
		anyDeleted = anyDeleted || !exists
		claims = append(claims, [][]byte{
			[]byte("XCLAIM"), key, group, nil, []byte("0"), id.Append(nil), []byte("TIME"), []byte("0"),
			[]byte("RETRYCOUNT"), strconv.AppendUint(nil, count, 10), []byte("FORCE"), []byte("JUSTID"),
		})
	}
	if owner != nil {
		owner.Active = c.Now
		owner.Save()
		c.Changes += len(claims)
	}
	if anyDeleted { // XCLAIM would remove a deleted entry from the pending list
		c.keepAsRestored(key)
	} else {
		c.tellInstead(claims...)
	}
	c.Out.Int(int64(len(claims)))
}
