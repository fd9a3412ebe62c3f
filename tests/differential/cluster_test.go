package differential

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// fillerDB holds the keys that keep memory full. Generated calls do not use it.
const fillerDB = 9

// nodes is a cluster of three nodes with a connection to each.
type nodes struct {
	t               *testing.T
	cluster         *testcluster.Cluster
	conns           []*conn
	leaders         []*testcluster.Node // by partition
	recent          int                 // the partition of the most recent call
	fillers, resets int
}

// onEither returns a function that starts a cluster with the partitions setting that the seed chooses.
func onEither(seed uint64, odd, even string, start func(*testing.T, *conn, ...string) *target) func(*testing.T, *conn) *target {
	return func(t *testing.T, redis *conn) *target {
		partitions := suite.PartitionsBySeed(t, seed, odd, even)
		target := start(t, redis, "--partitions", partitions)
		target.env = " TEST_PARTITIONS=" + partitions
		return target
	}
}

func startCluster(t *testing.T, redis *conn, flags ...string) *target {
	return startNodes(t, flags...).target(redis)
}

// startFullCluster protects the compared keys from eviction, so that they match Redis exactly
// while other keys are evicted.
func startFullCluster(t *testing.T, redis *conn, flags ...string) *target {
	n := startNodes(t, append(flags, "--maxmemory", "48mb")...)
	n.conns[0].must("PREFIX", "SET", keyPrefix, "POLICY", "noeviction")
	target := n.target(redis)
	target.fill = n.fill
	return target
}

func startNodes(t *testing.T, args ...string) *nodes {
	args = append(args, "--leaders-follow-traffic", "no") // route avoids the leader, and an unplanned transfer would abort a WATCH
	options := testcluster.Options{Nodes: 3, Mode: testcluster.Bootstrap, Args: slices.Concat(settings, args)}
	n := &nodes{t: t, cluster: testcluster.Run(t, options)}
	for _, node := range n.cluster.Nodes() {
		n.conns = append(n.conns, dial(t, node.Addr()))
	}
	n.findLeaders()
	return n
}

func (n *nodes) target(redis *conn) *target {
	return &target{
		redis: redis, partitions: len(n.leaders), route: n.route, changeLeader: n.changeLeader,
		reset: func() {
			if n.resets++; n.resets%8 == 0 {
				n.findLeaders() // balancing moves them after a start
			}
			flush(redis, n.route(nil))
		},
	}
}

func (n *nodes) check(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

func (n *nodes) findLeaders() {
	var err error
	n.leaders, err = n.cluster.Leaders()
	n.check(err)
}

// route returns the connection to a node that does not lead the first key.
func (n *nodes) route(keys []string) *conn {
	if len(keys) > 0 {
		n.recent = int(protocol.Slot([]byte(keys[0]))) * len(n.leaders) / cluster.Slots
	}
	return n.conns[(n.leaders[n.recent].Index+1)%len(n.conns)]
}

// changeLeader replaces the leader that ran the most recent call.
func (n *nodes) changeLeader(abrupt bool) {
	n.check(n.cluster.AwaitHealthy(testcluster.Timeout))
	n.findLeaders()
	if leader := n.leaders[n.recent]; abrupt {
		leader.Kill()
		n.findLeaders()
		n.check(leader.Start())
		n.check(n.cluster.AwaitHealthy(testcluster.Timeout))
		n.conns[leader.Index] = dial(n.t, leader.Addr())
	} else {
		n.check(n.cluster.MoveLeaders(leader))
	}
	n.findLeaders()
}

// fill writes to fillerDB until a write evicts a key.
func (n *nodes) fill() {
	c, value := n.conns[0].use(batch{db: fillerDB, resp: 2}), strings.Repeat("x", 16<<10)
	for want := c.must("DBSIZE").Int; c.must("DBSIZE").Int == want; {
		for range 8 {
			n.fillers++
			want++
			c.must("SET", "filler:"+strconv.Itoa(n.fillers), value)
		}
		if want > 10_000 {
			n.t.Fatal("the cluster holds more than maxmemory and evicts nothing")
		}
	}
}
