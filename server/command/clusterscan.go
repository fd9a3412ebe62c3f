package command

import (
	"bytes"
	"fmt"
	"strconv"
	"sync"

	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/store"
)

// ClusterCursor is where a step of CLUSTERSCAN goes on. Clients of a cluster take one for a key and send it
// to the node that leads the slot of its tag:
//
//	order-{tag}-position
type ClusterCursor struct {
	order    uint16 // the keyspace's; see store.Keyspace.Order
	slot     int    // of the partition that is read, or the only one that is
	position uint64 // how far the partition has been read; see store.Keyspace.ClientCursor
}

// CursorOfSlot is where the partition of a slot begins.
func CursorOfSlot(slot int) ClusterCursor { return ClusterCursor{slot: slot} }

// ReadClusterCursor reads one that a client has sent back. 0, with which it begins, is that of slot 0.
func ReadClusterCursor(arg []byte) (c ClusterCursor, ok bool) {
	if string(arg) == "0" {
		return c, true
	}
	order, rest, _ := bytes.Cut(arg, []byte("-{"))
	tag, position, found := bytes.Cut(rest, []byte("}-"))
	o, err := strconv.ParseUint(string(order), 16, 16)
	n, err2 := strconv.ParseUint(string(position), 10, 64)
	return ClusterCursor{uint16(o), int(protocol.Slot(tag)), n}, found && len(tag) > 0 && err == nil && err2 == nil
}

// In returns the cursor as a client of the keyspace gets it.
func (c ClusterCursor) In(ks *store.Keyspace) string {
	c.position = ks.ClientCursor(c.position)
	return c.String()
}

// Slot is whose leader has what the cursor points at.
func (c ClusterCursor) Slot() int { return c.slot }

// String formats the cursor.
func (c ClusterCursor) String() string {
	return fmt.Sprintf("%x-{%s}-%d", c.order, slotTags()[c.slot], c.position)
}

// slotTags are hash tags of all slots.
var slotTags = sync.OnceValue(func() *[protocol.Slots][]byte {
	const letters = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
	tags, left := new([protocol.Slots][]byte), protocol.Slots
	for i := 0; left > 0; i++ {
		tag := []byte{letters[i/(62*62)%62], letters[i/62%62], letters[i%62]}
		if slot := protocol.Slot(tag); tags[slot] == nil {
			tags[slot] = tag
			left--
		}
	}
	return tags
})

func isZero(arg []byte) bool { return string(arg) == "0" }

// clusterScan goes on in the partition of its cursor. One from a keyspace of another order, that of a node which
// has been restarted without its data, begins the partition again, so that no key is missed.
func clusterScan(c *Call) {
	s, ok := readScanOptions(c, 2)
	if !ok {
		return
	}
	at, ok := ReadClusterCursor(c.Args[1])
	if !ok {
		c.Out.Error(ErrCursor)
		return
	}
	begins := isZero(c.Args[1])
	if slot, one := slotOfPattern(s.pattern); one && !s.oneSlot && (begins || at.slot == slot) {
		s.slot, s.oneSlot = slot, true
	}
	ks, current := c.DB.Keyspace(), false
	at.position, current = ks.Position(at.position)
	switch {
	case s.oneSlot && (begins || !current): // the client is to ask the slot's leader
		c.beginPage().endAt(CursorOfSlot(s.slot).In(ks))
		return
	case !begins && !current:
		c.beginPage().endAt(CursorOfSlot(0).In(ks))
		return
	case !s.oneSlot:
	case s.slot != at.slot && at.slot != colocatedSlot(ks, c.DB.Layout()):
		c.Out.Error(ErrCursorSlot)
		return
	default:
		s.count = max(s.count, slotStep)
	}
	found := c.beginPage()
	found.endAt(scanFrom(c.DB, at, &s, found))
}

// slotStep is how many keys a step looks at when only those of one slot are wanted, which lie among others.
const slotStep = 1024

// scanFrom makes one step and returns the next cursor.
func scanFrom(db *store.DB, at ClusterCursor, s *scanOptions, found *scanPage) (next string) {
	ks, l := db.Keyspace(), db.Layout()
	k := l.Kind()
	from := ks.SlotCursor(k, at.slot)
	if at.order == ks.Order() {
		from += at.position
	}
	to := db.Scan(from, s.count, func(key []byte, v store.Value) {
		if (!s.oneSlot || int(protocol.Slot(key)) == s.slot) && s.wants(key, v) {
			found.add(key)
		}
	})
	slot := ks.FirstSlot(k, to)
	switch colocated := colocatedSlot(ks, l); {
	case to == 0:
		return "0"
	case !s.oneSlot:
	case slot == ks.FirstSlot(k, from):
		slot = at.slot
	case colocated < 0:
		return "0"
	case slot != colocated:
		return CursorOfSlot(colocated).In(ks)
	}
	if position := to - ks.SlotCursor(k, slot); position > 0 {
		return ClusterCursor{ks.Order(), slot, position}.In(ks)
	}
	return CursorOfSlot(slot).In(ks)
}

// colocatedSlot returns the first slot of the last partition, where the scan of any slot ends, or -1 without rules.
func colocatedSlot(ks *store.Keyspace, l layout.Layout) int {
	if l.Rules() == nil {
		return -1
	}
	return ks.FirstSlot(l.Kind(), ks.SlotCursor(l.Kind(), protocol.Slots-1))
}

// ScansOneSlot tells whether a call of CLUSTERSCAN is about one slot.
func ScansOneSlot(args [][]byte) bool {
	for i := 2; i+1 < len(args); i += 2 {
		if equalFold(args[i], "SLOT") {
			return true
		}
		if equalFold(args[i], "MATCH") {
			if _, one := slotOfPattern(args[i+1]); one {
				return true
			}
		}
	}
	return false
}

// slotOfPattern is the slot of all keys that match a pattern, if its hash tag tells.
func slotOfPattern(pattern []byte) (slot int, one bool) {
	open := bytes.IndexByte(pattern, '{')
	end := open + 1 + bytes.IndexByte(pattern[open+1:], '}')
	if open < 0 || end <= open+1 || bytes.ContainsAny(pattern[:end], `*?[\`) {
		return 0, false
	}
	return int(protocol.Slot(pattern[:end+1])), true
}
