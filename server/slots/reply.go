package slots

import (
	"slices"

	"github.com/cachedserver/cached/protocol"
)

// WriteSlots answers CLUSTER SLOTS. Like Redis, it omits replicas that have failed.
func (v *View) WriteSlots(out *protocol.Writer) {
	ranges := v.withFallbacks()
	out.Array(len(ranges))
	for _, r := range ranges {
		replicas := slices.DeleteFunc(slices.Clone(r.Replicas), func(i int) bool { return !v.Nodes[i].Up })
		out.Array(3 + len(replicas))
		out.Int(int64(r.First))
		out.Int(int64(r.Last))
		v.Nodes[r.Master].place(out)
		for _, i := range replicas {
			v.Nodes[i].place(out)
		}
	}
}

// place is a node in CLUSTER SLOTS.
func (n *Node) place(out *protocol.Writer) {
	out.Array(4)
	out.BulkString(n.Host)
	out.Int(int64(n.Port))
	out.BulkString(n.ID)
	if n.Health == "" {
		out.Map(0)
		return
	}
	out.Map(1)
	out.BulkString("health")
	out.BulkString(n.Health)
}

// shard is a master, its replicas and their slots.
type shard struct {
	master   int
	replicas []int
	ranges   []Range
}

// shards returns one shard for each master, unless the view lists all copies: the ranges of a master
// can then have different replicas.
func (v *View) shards() (list []shard) {
	for _, r := range v.Ranges {
		i := slices.IndexFunc(list, func(s shard) bool { return s.master == r.Master && slices.Equal(s.replicas, r.Replicas) })
		if i < 0 {
			i, list = len(list), append(list, shard{master: r.Master, replicas: r.Replicas})
		}
		list[i].ranges = append(list[i].ranges, r)
	}
	for i := range v.Members {
		if v.Nodes[i].Slots == 0 {
			list = append(list, shard{master: i, replicas: v.ReplicasOf(i)})
		}
	}
	return list
}

// WriteShards answers CLUSTER SHARDS. offset returns a node's replication offset.
func (v *View) WriteShards(out *protocol.Writer, offset func(*Node) uint64) {
	shards := v.shards()
	out.Array(len(shards))
	for _, s := range shards {
		out.Map(2)
		out.BulkString("slots")
		out.Array(2 * len(s.ranges))
		for _, r := range s.ranges {
			out.Int(int64(r.First))
			out.Int(int64(r.Last))
		}
		out.BulkString("nodes")
		out.Array(1 + len(s.replicas))
		v.Nodes[s.master].member("master", offset(&v.Nodes[s.master]), out)
		for _, i := range s.replicas {
			v.Nodes[i].member("replica", offset(&v.Nodes[i]), out)
		}
	}
}

// member is a node in CLUSTER SHARDS.
func (n *Node) member(role string, offset uint64, out *protocol.Writer) {
	out.Map(7)
	for _, pair := range [][2]any{
		{"id", n.ID}, {"port", n.Port}, {"ip", n.Host}, {"endpoint", n.Host}, {"role", role},
		{"replication-offset", int(offset)}, {"health", health(n.Up)},
	} {
		out.BulkString(pair[0].(string))
		switch value := pair[1].(type) {
		case int:
			out.Int(int64(value))
		case string:
			out.BulkString(value)
		}
	}
}

func health(up bool) string {
	if up {
		return "online"
	}
	return "fail"
}

// WriteReplicas answers CLUSTER REPLICAS. It returns false if no node has the ID.
func (v *View) WriteReplicas(id string, out *protocol.Writer) bool {
	master := v.find(id)
	switch {
	case master < 0:
		return false
	case v.Nodes[master].Master >= 0:
		out.Error(errNotMaster)
		return true
	}
	list := v.ReplicasOf(master)
	out.Array(len(list))
	for _, i := range list {
		out.BulkString(v.line(i))
	}
	return true
}

// Has tells whether there is a node of an ID.
func (v *View) Has(id string) bool { return v.find(id) >= 0 }
