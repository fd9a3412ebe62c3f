// Package testcluster runs cached nodes as processes on this machine, for tests and benchmarks.
//
//	c := testcluster.Run(t, testcluster.Options{Nodes: 3, Args: []string{"--maxmemory", "64mb"}})
//	reply, err := c.Node(0).Client(t).Do("SET", "k", "v")
//
// Methods return errors, so they work in any goroutine and outside tests. Only the functions that
// take a testing.TB fail a test. A package that calls Run or Prepare calls peer.Clean in TestMain.
//
// InProcess is the alternative for tests that need the race detector or the Go API of the servers.
// RunVirtual runs such a cluster in virtual time. Prefer it unless the test needs sockets or processes.
package testcluster

import (
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"
)

// Timeout is long enough for a cluster to form or recover on a heavily loaded machine.
const Timeout = 2 * time.Minute

// Mode selects how the nodes form a cluster.
type Mode int

const (
	// JoinFirst has the first node create the cluster and the other nodes join it.
	JoinFirst Mode = iota
	// Bootstrap gives every node the addresses of all nodes, and the initial nodes --bootstrap-expect.
	Bootstrap
	// Standalone runs servers without cluster mode.
	Standalone
)

// Options configures a Cluster.
type Options struct {
	Nodes    int // initial number of nodes
	Mode     Mode
	Binary   string   // Run and Prepare default to peer.Binary
	Args     []string // flags of every node; they override the flags that this package sets
	Config   string   // if set, every node gets its own configuration file with this text
	Host     string   // address to bind; the default is 127.0.0.1
	Password string   // that Dial authenticates with; it does not configure the nodes
	Dir      string   // holds data directories and logs; the default is temporary and removed by Close

	// User and TLS are for nodes that require them. Like Password, they configure only Dial and Get.
	User string
	TLS  *tls.Config

	// DefaultWriteTimeout keeps the server's default cluster-write-timeout. Otherwise the timeout is
	// 60 s unless Args or Config sets it, because a busy machine can stall for longer than the default.
	DefaultWriteTimeout bool

	// DefaultPartitions keeps the server's default layout. Otherwise the cluster has 16 partitions unless
	// Args or Config sets them, because most tests need keys with different leaders.
	DefaultPartitions bool

	// SpreadLeaders sets leaders-follow-traffic to no, for tests of transactions between leaders on different nodes.
	SpreadLeaders bool

	// Setup, if set, customizes each new node before its first start.
	Setup func(*Node) error
}

// Cluster is a set of nodes. Its methods are safe for concurrent use, except that only one
// goroutine at a time may add nodes.
type Cluster struct {
	options Options
	dir     string

	mu       sync.Mutex // guards the fields below
	nodes    []*Node
	password string
}

// New creates a cluster and its initial nodes without starting them. The caller must call Close.
func New(o Options) (c *Cluster, err error) {
	if o.SpreadLeaders {
		o.Args = append([]string{"--leaders-follow-traffic", "no"}, o.Args...)
	}
	c = &Cluster{options: o, dir: o.Dir, password: o.Password}
	if c.dir == "" {
		if c.dir, err = os.MkdirTemp("", "testcluster"); err != nil {
			return nil, err
		}
	}
	for range o.Nodes {
		if _, err := c.newNode(); err != nil {
			c.Close()
			return nil, err
		}
	}
	return c, nil
}

// Start starts every node that is not running and waits until the cluster is healthy.
// Leaders may still move afterwards: see AwaitSettled.
func (c *Cluster) Start() error {
	for _, n := range c.Nodes() {
		if n.Running() {
			continue
		}
		if err := n.Start(); err != nil {
			return err
		}
	}
	return c.AwaitHealthy(Timeout)
}

// Add creates another node and calls its Start method with args.
func (c *Cluster) Add(args ...string) (*Node, error) {
	n, err := c.newNode()
	if err != nil {
		return nil, err
	}
	return n, n.Start(args...)
}

func (c *Cluster) newNode() (*Node, error) {
	o, index := c.options, c.Size()
	endpoint, err := FreeEndpoint(o.Host)
	if err != nil {
		return nil, err
	}
	n := &Node{Index: index, ID: fmt.Sprint("n", index+1), Binary: o.Binary, Args: slices.Clone(o.Args), cluster: c, endpoint: endpoint}
	setDefault := func(name, value string) {
		if o.Config == "" {
			n.Args = slices.Insert(n.Args, 0, "--"+name, value)
		} else { // a flag would override the file
			o.Config = name + " " + value + "\n" + o.Config
		}
	}
	if o.Mode != Standalone && !o.DefaultWriteTimeout {
		setDefault("cluster-write-timeout", "60")
	}
	if founds := o.Mode == JoinFirst && index == 0 || o.Mode == Bootstrap && index < o.Nodes; founds && !o.DefaultPartitions {
		setDefault("partitions", "16")
	}
	if o.Setup != nil {
		if err := o.Setup(n); err != nil {
			return nil, err
		}
	}
	if err := os.MkdirAll(n.Dir(), 0o700); err != nil {
		return nil, err
	}
	if o.Config != "" {
		n.ConfigFile = filepath.Join(c.dir, n.ID+".conf")
		if err := os.WriteFile(n.ConfigFile, []byte(o.Config), 0o600); err != nil {
			return nil, err
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes = append(c.nodes, n)
	return n, nil
}

// Nodes returns all nodes, running or not, in the order of their creation.
func (c *Cluster) Nodes() []*Node {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.nodes)
}

// Node returns the node with index i.
func (c *Cluster) Node(i int) *Node { return c.Nodes()[i] }

// Size returns the number of nodes, running or not.
func (c *Cluster) Size() int { return len(c.Nodes()) }

// Running returns the nodes for which Node.Running is true.
func (c *Cluster) Running() []*Node {
	return slices.DeleteFunc(c.Nodes(), func(n *Node) bool { return !n.Running() })
}

// JoinList returns the bus addresses of the nodes as a value for --join.
func JoinList(nodes []*Node) string {
	var addrs []string
	for _, n := range nodes {
		addrs = append(addrs, n.BusAddr())
	}
	return strings.Join(addrs, ",")
}

// SetPassword changes the password that Dial authenticates with. An empty one disables AUTH.
func (c *Cluster) SetPassword(password string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.password = password
}

// Kill kills all nodes at the same time and waits until they have exited.
func (c *Cluster) Kill() {
	running := c.Running()
	for _, n := range running {
		_ = n.Signal(os.Kill) // fails only if the process has already exited
	}
	for _, n := range running {
		n.Kill()
	}
}

// Close kills all nodes and removes the cluster's directory if it is temporary.
func (c *Cluster) Close() {
	c.Kill()
	if c.options.Dir == "" {
		_ = os.RemoveAll(c.dir) // a leftover temporary directory is harmless
	}
}
