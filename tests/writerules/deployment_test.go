package writerules

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

const (
	ampleMemory = "256mb"
	databases   = 128
)

// deployment is a standalone node or the default cluster.
type deployment struct {
	*testcluster.Cluster
	t    *testing.T
	rand *rand.Rand

	tags     []string // hash tags of different partitions
	leader   int      // index of the node that leads tags[0]
	terms    []uint64 // of the partitions when they had settled
	conns    map[connID]*conn
	trials   int            // number of trials created
	checks   map[string]int // by rule
	failures []failure

	migrationPort int // of another deployment
}

type connID struct {
	node int
	name string
}

func deploy(t *testing.T, nodes int, r *rand.Rand, args ...string) *deployment {
	o := testcluster.Options{Nodes: nodes, Mode: testcluster.Bootstrap, Args: []string{
		"--appendonly", "yes", "--maxmemory", ampleMemory, "--maxmemory-policy", "noeviction",
		"--notify-keyspace-events", "KA", "--databases", strconv.Itoa(databases),
		"--slowlog-log-slower-than", "0", "--slowlog-max-len", "10000",
		"--maxmemory-clients", "128mb", // by default, it and the limit of the Go heap shrink with maxmemory
		"--leaders-follow-traffic", "no", // each path needs a known leader
	}}
	o.Args = append(o.Args, args...)
	if nodes == 1 {
		o.Mode = testcluster.Standalone
	}
	d := &deployment{Cluster: testcluster.Run(t, o), t: t, rand: r, conns: map[connID]*conn{}, checks: map[string]int{}}
	for used := map[int]bool{}; len(d.tags) < 4; {
		tag := "{" + strconv.Itoa(r.IntN(1000)) + "}"
		if p := layout.New(16).Of([]byte(tag)); !used[p] {
			used[p], d.tags = true, append(d.tags, tag)
		}
	}
	d.settle()
	return d
}

func (d *deployment) clustered() bool { return d.Size() > 1 }

// settle waits until leaders have stopped moving, because a failover may drop keyspace events.
func (d *deployment) settle() {
	noError(d.t, d.AwaitSettled(testcluster.Timeout))
	leader, err := d.Leader(d.tags[0])
	noError(d.t, err)
	d.leader, d.terms = leader.Index, d.currentTerms()
}

func (d *deployment) currentTerms() (terms []uint64) {
	if d.clustered() {
		partitions, err := d.Node(0).Partitions()
		noError(d.t, err)
		for _, p := range partitions {
			terms = append(terms, p.Term)
		}
	}
	return terms
}

// leadersChanged reports whether a stalled machine has caused an election since settle.
func (d *deployment) leadersChanged() bool { return !slices.Equal(d.terms, d.currentTerms()) }

// submit sends a request. An election aborts a transaction with WATCH, which is then sent again.
func (d *deployment) submit(c *conn, request []call) []protocol.Reply {
	replies := c.pipeline(request...)
	if request[0][0] == "WATCH" && replies[len(replies)-1].Kind == protocol.NullKind && d.leadersChanged() {
		return c.pipeline(request...)
	}
	return replies
}

// conn returns the connection with the given name, which it opens on first use.
func (d *deployment) conn(node int, name string) *conn {
	id := connID{node, name}
	if d.conns[id] == nil {
		d.conns[id] = dial(d.t, d.Node(node))
	}
	return d.conns[id]
}

func (d *deployment) admin() *conn { return d.conn(d.leader, "admin") }

// entry returns the index of the node that a path's client connects to.
func (d *deployment) entry(p path) int {
	if p.forwarded {
		return (d.leader + 1) % d.Size()
	}
	return d.leader
}

func (d *deployment) onEachNode(args ...string) {
	for node := range d.Size() {
		d.conn(node, "admin").must(args...)
	}
}

// awaitAdmission waits until every leader refuses writes with the given text, or accepts them if it
// is empty. A new limit takes effect with the next measurement.
func (d *deployment) awaitAdmission(refusal string) {
	await(d.t, "the limit to take effect: "+refusal, func() bool {
		return !slices.ContainsFunc(d.tags, func(tag string) bool {
			err := errorsIn(d.admin().do("EVAL", "return redis.call('SET', KEYS[1], 1)", "1", "q:"+tag+"probe"))
			return (err == "") != (refusal == "") || !strings.Contains(err, refusal)
		})
	})
}

// crash kills all nodes and starts them again.
func (d *deployment) crash() {
	d.Kill()
	clear(d.conns)
	noError(d.t, d.Start())
}
