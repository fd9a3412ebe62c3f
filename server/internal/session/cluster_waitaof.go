package session

import (
	"math"
	"slices"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/request"
)

// writtenSlots has a bit for each range of slots that a session may have written to. It keeps WAITAOF from
// waiting for an election in an unrelated partition. Only the cluster port records it, because it computes
// the slot of every command anyway. Zero therefore stands for all slots.
type writtenSlots uint64

// slotRanges divides the slots among the bits of writtenSlots.
var slotRanges = layout.New(64)

// add records an accepted command. slot is negative if it has no keys.
func (w *writtenSlots) add(slot int, cmd *command.Command) {
	switch {
	case cmd.Is(command.Read):
	case slot >= 0:
		*w |= 1 << slotRanges.OfSlot(slot)
	case cmd.Is(command.Write) || request.RunsScript(cmd):
		*w = math.MaxUint64
	}
}

// partitions returns the partitions of the slots. The last partition stores the colocated keys of every slot.
func (w writtenSlots) partitions(l layout.Layout) (list []int) {
	if l.Count() == 0 {
		return nil
	}

	for bit := range slotRanges.Count() {
		if w != 0 && w&(1<<bit) == 0 {
			continue
		}
		for p := l.OfSlot(slotRanges.FirstSlot(bit)); p <= l.OfSlot(slotRanges.LastSlot(bit)); p++ {
			list = append(list, p)
		}
	}
	if l.Rules() != nil {
		list = append(list, l.Last())
	}
	return slices.Compact(list)
}

func (c replicationConn) WrittenPartitions() func(*cluster.Topology) []int {
	slots, db := c.s.writes.slots, c.s.caller.DB()
	return func(t *cluster.Topology) []int { return slots.partitions(t.Layout().In(db)) }
}
