package chaos

import (
	"crypto/tls"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/tests/internal/jobledger"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// jobCluster runs the job workload on real processes.
type jobCluster struct {
	jobRun
	cluster    *testcluster.Cluster
	halfCloses atomic.Bool // every blocking pop has its own connection, and closes the sending side
}

// startJobs starts a standalone node or a cluster with the given partitions. Half of the connections use TLS.
func startJobs(t *testing.T, layout string, setup ...func(*testcluster.Node) error) *jobCluster {
	o := testcluster.Options{Nodes: number("CHAOS_NODES", 3), SpreadLeaders: true,
		Args: append(tlsArgs(t, t.TempDir()), "--maxmemory", "512mb", "--maxmemory-policy", "noeviction"),
		Setup: func(n *testcluster.Node) error {
			err := addTLSPort(n, false)
			for _, step := range setup {
				err = errors.Join(err, step(n))
			}
			return err
		}}
	if layout == "standalone" {
		o.Nodes, o.Mode, o.Args = 1, testcluster.Standalone, append(o.Args, "--appendonly", "yes")
	} else {
		o.Args = append(o.Args, "--partitions", layout)
	}
	c := &jobCluster{cluster: testcluster.Run(t, o)}
	ledger := jobledger.New(3 * time.Second)
	c.jobRun = jobRun{jobledger.Start(ledger, o.Nodes, uint64(number("CHAOS_SEED", 1)), c.dial), t, ledger, o.Nodes}
	t.Cleanup(c.Abort)
	return c
}

func TestJobsSurviveRestartsAndHalfCloses(t *testing.T) {
	suite.Long(t)
	for _, layout := range []string{"standalone", "auto", "16"} {
		t.Run(layout, func(t *testing.T) {
			c := startJobs(t, layout)
			c.halfCloses.Store(true)
			c.Busy(func() { c.halfCloses.Store(false) })
			c.injectAll(c.gracefulRestart())
			t.Log(c.check())
		})
	}
}

func TestJobsSurviveSentinelRedirects(t *testing.T) {
	suite.Long(t)
	c := startJobs(t, "auto", testcluster.EnableSentinel)
	for node := range c.nodes {
		c.ledger.Outage(node, true) // any node closes its connections when it stops being the master
	}
	leaders, err := c.cluster.Leaders()
	c.must(err)
	witness, err := c.connect(leaders[0].Index)
	c.must(err)
	defer witness.close()
	c.Busy(func() {
		c.must(c.cluster.Drain(leaders[0]))
		if r, err := witness.do("BLPOP", "empty", "60"); err == nil {
			t.Errorf("the former master replied %s instead of closing the connection", text(r))
		}
	})
	c.must(c.cluster.Undrain(leaders[0]))
	t.Log(c.check())
}

func TestJobsSurviveNodeFailures(t *testing.T) {
	suite.Long(t)
	for _, layout := range []string{"auto", "16"} {
		t.Run(layout, func(t *testing.T) {
			t.Parallel()
			c := startJobs(t, layout)
			c.injectAll(jobFault{name: "crash", begin: func(i int) { c.cluster.Node(i).Kill() }, end: c.restart})
			c.injectAll(jobFault{name: "pause", begin: func(i int) { c.must(c.cluster.Node(i).Pause()) }, end: c.resume})
			t.Log(c.check())
		})
	}
}

// injectAll injects a fault into a follower and the leader of the first partition, and at night repeatedly.
// Idle workers of the other nodes disconnect during each fault.
func (c *jobCluster) injectAll(f jobFault) {
	for round := range suite.Nightly(2, 8) {
		leaders, err := c.cluster.Leaders()
		c.must(err)
		node := (leaders[0].Index + 1 - round%2) % c.nodes
		workers, err := c.PrepareDeparture(node)
		c.must(err)
		f.during = workers.Leave
		c.inject(f, node)
	}
}

func (c *jobCluster) gracefulRestart() jobFault {
	return jobFault{name: "restart", graceful: true, begin: func(i int) { c.must(c.cluster.Node(i).Stop(time.Minute)) }, end: c.restart}
}

func (c *jobCluster) restart(i int) {
	c.must(c.cluster.Node(i).Start())
	c.must(c.cluster.AwaitHealthy(2 * time.Minute))
}

func (c *jobCluster) resume(i int) {
	c.must(c.cluster.Node(i).Resume())
	c.must(c.cluster.AwaitHealthy(2 * time.Minute))
}

func (c *jobCluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// jobConn implements jobledger.Conn.
type jobConn struct {
	*client
	cluster *jobCluster
	node    int
}

func (c *jobCluster) dial(node int) (jobledger.Conn, error) {
	conn, err := c.connect(node)
	if err != nil {
		return nil, err
	}
	return jobConn{conn, c, node}, nil
}

// connect uses no timeouts, because the ledger would count one as an error of the server.
func (c *jobCluster) connect(node int) (*client, error) {
	n := c.cluster.Node(node)
	addr, connect := n.Addr(), net.Dial
	if rand.IntN(2) == 0 {
		addr = net.JoinHostPort(n.Endpoint().Host, n.Args[slices.Index(n.Args, "--tls-port")+1])
		connect = (&tls.Dialer{Config: &tls.Config{InsecureSkipVerify: true}}).Dial
	}
	conn, err := connect("tcp", addr)
	if err != nil {
		return nil, err
	}
	return &client{conn: conn, in: protocol.NewDecoder(conn), waits: time.Hour}, nil
}

func (c jobConn) Close() { c.close() }

func (c jobConn) Do(pipeline [][]string) (protocol.Reply, error) {
	name := pipeline[len(pipeline)-1][0]
	if c.cluster.halfCloses.Load() && (name[0] == 'B' || name == "XREADGROUP") {
		return c.popAndHalfClose(pipeline)
	}
	replies, err := c.pipeline(pipeline)
	if err != nil {
		return protocol.Reply{}, err
	}
	return replies[len(replies)-1], nil
}

// popAndHalfClose returns an empty reply if the server closes the connection instead of serving the pop.
func (c jobConn) popAndHalfClose(pipeline [][]string) (r protocol.Reply, err error) {
	own, err := c.cluster.connect(c.node)
	if err != nil {
		return r, err
	}
	defer own.close()
	var request []byte
	for _, words := range pipeline {
		request = append(request, encode(words...)...)
	}
	_, err = own.conn.Write(request)
	time.Sleep(rand.N(2 * time.Millisecond))
	err = errors.Join(err, own.conn.(interface{ CloseWrite() error }).CloseWrite())
	for i := 0; i < len(pipeline) && err == nil; i++ {
		r, err = own.in.Read()
	}
	if errors.Is(err, io.EOF) {
		return protocol.Reply{}, nil
	}
	return r, err
}
