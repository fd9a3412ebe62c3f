package clusteradmin

import (
	"cmp"
	"slices"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/internal/argv"
	"github.com/cachedserver/cached/server/stats"
)

// slotUsage holds the metrics of one slot, in the order of slotMetrics.
type slotUsage struct {
	slot   int
	values [4]int64
}

var slotMetrics = [...]string{"key-count", "cpu-usec", "network-bytes-in", "network-bytes-out"}

// slotStats implements CLUSTER SLOT-STATS. Keys are counted on demand. The other metrics are collected
// while cluster-slot-stats-enabled is set, by the node that the client is connected to.
func (h Handler) slotStats(c *engine.Call) {
	metrics := slotMetrics[:]
	if !h.stats.CountSlots() {
		metrics = metrics[:1]
	}
	var q slotQuery
	var err error
	switch args := c.Args[3:]; {
	case argv.Is(c.Args[2], "SLOTSRANGE") && len(args) == 2:
		q, err = parseSlotRange(args)
	case argv.Is(c.Args[2], "ORDERBY"):
		q, err = parseSlotOrder(args, metrics)
	default:
		err = admin.ErrSubcommand(c)
	}
	if err != nil {
		c.Out.Error(err)
		return
	}
	colocated, err := h.colocatedKeys(c, q.first, q.last, 0)
	if err != nil {
		c.Out.Error(err)
		return
	}
	list := h.slotsBetween(c, q.first, q.last, len(metrics) > 1)
	for i := range list {
		list[i].values[0] += colocated.Counts[list[i].slot]
	}
	q.order(&list)
	c.Out.Array(len(list))
	for _, f := range list {
		c.Out.Array(2)
		c.Out.Int(int64(f.slot))
		c.Out.Map(len(metrics))
		for i, name := range metrics {
			c.Out.BulkString(name)
			c.Out.Int(f.values[i])
		}
	}
}

// slotQuery selects and orders the slots of a reply.
type slotQuery struct {
	first, last int
	by          int // index of a metric; -1: by slot
	ascending   bool
	limit       int
}

func parseSlotRange(args [][]byte) (q slotQuery, err error) {
	first, ok := protocol.ParseInt(args[0])
	last, ok2 := protocol.ParseInt(args[1])
	switch {
	case !ok || !ok2 || min(first, last) < 0 || max(first, last) >= protocol.Slots:
		return q, admin.ErrSlot
	case first > last:
		return q, errSlotOrder(first, last)
	}
	return slotQuery{int(first), int(last), -1, true, protocol.Slots}, nil
}

func parseSlotOrder(args [][]byte, metrics []string) (q slotQuery, err error) {
	q = slotQuery{last: protocol.Slots - 1, limit: protocol.Slots}
	if q.by = slices.IndexFunc(metrics, func(name string) bool { return argv.Is(args[0], name) }); q.by < 0 {
		return q, errSlotMetric
	}
	limited, ordered := false, false
	for args = args[1:]; len(args) > 0; args = args[1:] {
		switch {
		case argv.Is(args[0], "LIMIT") && len(args) > 1:
			n, ok := protocol.ParseInt(args[1])
			if !ok || n < 1 || n > protocol.Slots {
				return q, errSlotLimit
			}
			if limited {
				return q, errSlotTwice
			}
			q.limit, limited, args = int(n), true, args[1:]
		case argv.Is(args[0], "ASC"), argv.Is(args[0], "DESC"):
			if ordered {
				return q, errSlotTwice
			}
			q.ascending, ordered = argv.Is(args[0], "ASC"), true
		default:
			return q, protocol.ErrSyntax
		}
	}
	return q, nil
}

// order sorts the slots and applies the limit. Slots with equal values stay in numerical order.
func (q *slotQuery) order(list *[]slotUsage) {
	if q.by >= 0 {
		slices.SortStableFunc(*list, func(a, b slotUsage) int {
			if q.ascending {
				return cmp.Compare(a.values[q.by], b.values[q.by])
			}
			return cmp.Compare(b.values[q.by], a.values[q.by])
		})
	}
	*list = (*list)[:min(q.limit, len(*list))]
}

func hasReplica(p *cluster.Partition, id cluster.NodeID) bool {
	return slices.ContainsFunc(p.Replicas, func(r cluster.Replica) bool { return r.Node == id })
}

// slotsBetween returns the metrics of the slots that this node leads. On the client port, where
// every node serves every key, it includes all slots of which the node has a replica.
func (h Handler) slotsBetween(c *engine.Call, first, last int, counted bool) (list []slotUsage) {
	if !h.partitions.Up() || len(h.member.Node().Topology().Partitions) == 0 {
		return nil
	}
	keys := make([]int64, protocol.Slots)
	var uses []stats.SlotUse
	if counted {
		uses = h.stats.SlotUses()
	}
	topo, me, master := h.member.Node().Topology(), h.member.Node().ID(), h.Conn.Master()
	c.DB.Begin(c.Now, true)
	for slot := first; slot <= last; {
		p := topo.Layout().In(c.DB.Index()).OfSlot(slot)
		end := min(last, topo.Layout().Beside(p).LastSlot(p)) + 1
		if part := &topo.Partitions[p]; h.partitions.Leader(p) == master || !h.Conn.OnClusterPort() && hasReplica(part, me) {
			c.DB.InSlots(slot, end-1, func(slot uint16, _ []byte) bool {
				keys[slot]++
				return true
			})
			for ; slot < end; slot++ {
				f := slotUsage{slot: slot, values: [4]int64{keys[slot]}}
				if counted {
					u := &uses[slot]
					f.values = [4]int64{keys[slot], int64(u.Nanos / 1000), int64(u.In), int64(u.Out)}
				}
				list = append(list, f)
			}
		}
		slot = end
	}
	return list
}
