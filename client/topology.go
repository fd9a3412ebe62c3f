package client

import (
	"cmp"
	"context"
	"net"
	"slices"
	"strconv"

	"github.com/redis/rueidis"
)

// Topology is who serves which slots.
type Topology struct {
	Cluster bool // false: one server, which serves all
	Shards  []Shard
}

// Shard is a range of slots and the nodes that serve it.
type Shard struct {
	First, Last uint16
	Leader      Node
	Replicas    []Node
}

// Node is one server.
type Node struct {
	ID   string // "" when the server has none
	Addr string // host:port
}

// Topology asks the server who serves which slots.
func (c *Client) Topology(ctx context.Context) (Topology, error) {
	l, err := c.up(ctx, &request{name: "CLUSTER"})
	if err != nil {
		return Topology{}, err
	}
	if !l.cluster {
		addr := c.target.addrs[0]
		for a := range l.Nodes() {
			addr = a
		}
		return Topology{Shards: []Shard{{Last: Slots - 1, Leader: Node{Addr: addr}}}}, nil
	}
	m, err := c.call(ctx, &request{name: "CLUSTER", args: []string{"SLOTS"}, route: -1, kind: read})
	if err != nil {
		return Topology{}, err
	}
	slots, err := parseSlotMap(Value{m})
	if err != nil {
		return Topology{}, err
	}
	return Topology{Cluster: true, Shards: slots.shards}, nil
}

// partitioned reports whether the server is a cluster, even if the client uses only one address of it.
func (c *Client) partitioned(ctx context.Context) (bool, error) {
	q := &request{name: "CLUSTER", args: []string{"SLOTS"}, route: -1, kind: read}
	l, err := c.up(ctx, q)
	if err != nil {
		return false, err
	}
	if _, cached := l.leases.(native); l.cluster || !cached {
		return l.cluster, nil
	}
	if known := l.partitioned.Load(); known != nil {
		return *known, nil
	}
	_, err = c.send(ctx, q)
	if _, refused := err.(*ServerError); err != nil && !refused {
		return false, err
	}
	partitioned := err == nil
	l.partitioned.Store(&partitioned)
	return partitioned, nil
}

// slotMap is a reply to CLUSTER SLOTS.
type slotMap struct {
	shards []Shard
	health map[string]string // by address: "online", "leaving" or "failed"; "" if the server does not report it
}

// routable reports whether the nodes accept a router's connections. Only then do they report their health.
func (s slotMap) routable() bool {
	return len(s.shards) > 0 && !slices.ContainsFunc(s.shards, func(shard Shard) bool { return s.health[shard.Leader.Addr] == "" })
}

func readSlotMap(ctx context.Context, rc rueidis.Client) (slotMap, error) {
	m, err := rc.Do(ctx, rc.B().ClusterSlots().Build()).ToMessage()
	if err != nil {
		return slotMap{}, err
	}
	return parseSlotMap(Value{m})
}

func parseSlotMap(v Value) (slotMap, error) {
	slots := slotMap{health: map[string]string{}}
	rows, err := v.Array()
	for _, row := range rows {
		if s, ok := shard(row, slots.health); ok {
			slots.shards = append(slots.shards, s)
		}
	}
	return slots, err
}

// shard reads one row of CLUSTER SLOTS: first, last, leader, replicas...
func shard(row Value, health map[string]string) (s Shard, ok bool) {
	parts, err := row.Array()
	if err != nil || len(parts) < 3 {
		return s, false
	}
	first, err1 := parts[0].Int()
	last, err2 := parts[1].Int()
	if err1 != nil || err2 != nil {
		return s, false
	}
	s.First, s.Last = uint16(first), uint16(last)
	for i, p := range parts[2:] {
		n, ok := node(p, health)
		switch {
		case !ok:
		case i == 0:
			s.Leader = n
		default:
			s.Replicas = append(s.Replicas, n)
		}
	}
	return s, true
}

func node(v Value, health map[string]string) (n Node, ok bool) {
	parts, err := v.Array()
	if err != nil || len(parts) < 2 {
		return n, false
	}
	host, err1 := parts[0].Text()
	port, err2 := parts[1].Int()
	if err1 != nil || err2 != nil {
		return n, false
	}
	n.Addr = net.JoinHostPort(host, strconv.FormatInt(port, 10))
	if len(parts) > 2 {
		n.ID, _ = parts[2].Text()
	}
	var metadata map[string]string
	if len(parts) > 3 {
		metadata, _ = parts[3].TextMap()
	}
	health[n.Addr] = metadata["health"]
	return n, true
}

// leaders returns each leader's address once, and the leader of the last slot last. Colocation moves keys
// to that node, so a scan in this order misses no key that moves meanwhile.
func (t Topology) leaders() (addrs []string) {
	for _, s := range slices.SortedFunc(slices.Values(t.Shards), func(a, b Shard) int { return cmp.Compare(b.Last, a.Last) }) {
		if a := s.Leader.Addr; a != "" && !slices.Contains(addrs, a) {
			addrs = append(addrs, a)
		}
	}
	slices.Reverse(addrs)
	return addrs
}
