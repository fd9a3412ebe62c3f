package testcluster

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
)

// Node is one server. It keeps its ports, data directory and log across restarts.
// One goroutine at a time may start or stop it; the other methods are safe for concurrent use.
type Node struct {
	Index int    // position in Cluster.Nodes
	ID    string // n1, n2, ...; only Options.Setup may change it

	// Changes to these fields take effect at the next start.
	Binary     string
	Args       []string
	ConfigFile string
	Wrap       func(argv []string) []string // rewrites the command line, for example to enter a namespace

	cluster *Cluster

	mu              sync.Mutex // guards the fields below
	endpoint        Endpoint
	runs            []*peer.Process // one per start
	running, paused bool
}

// Dir returns the node's data directory, which is also its working directory.
func (n *Node) Dir() string { return filepath.Join(n.cluster.dir, n.ID) }

// Start starts the node's process and does not wait for it: see AwaitReady.
// The flags in args apply to this start only and override all others.
func (n *Node) Start(args ...string) error {
	if n.Running() {
		return fmt.Errorf("%s is already running", n.ID)
	}
	if err := os.MkdirAll(n.Dir(), 0o700); err != nil {
		return err
	}
	log, err := os.OpenFile(n.logFile(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	argv := n.commandLine(args)
	p, err := peer.Launch(peer.Spec{Name: n.ID, Bin: argv[0], Args: argv[1:], Dir: n.Dir(), Output: log}, n.Addr())
	if err != nil {
		log.Close()
		return err
	}
	go func() {
		<-p.Ended()
		log.Close()
	}()
	n.mu.Lock()
	defer n.mu.Unlock()
	n.runs, n.running, n.paused = append(n.runs, p), true, false
	return nil
}

func (n *Node) commandLine(args []string) []string {
	argv := []string{n.Binary}
	if n.ConfigFile != "" {
		argv = append(argv, n.ConfigFile)
	}
	argv = slices.Concat(argv, n.Endpoint().Flags(), []string{"--dir", n.Dir()}, n.membershipFlags(), n.Args, args)
	if n.Wrap != nil {
		return n.Wrap(argv)
	}
	return argv
}

func (n *Node) membershipFlags() []string {
	o, nodes := n.cluster.options, n.cluster.Nodes()
	switch {
	case o.Mode == Standalone:
		return nil
	case o.Mode == Bootstrap && n.Index < o.Nodes:
		return []string{"--node-id", n.ID, "--join", JoinList(nodes), "--bootstrap-expect", strconv.Itoa(o.Nodes)}
	case o.Mode == Bootstrap:
		return []string{"--node-id", n.ID, "--join", JoinList(slices.Delete(nodes, n.Index, n.Index+1))}
	case n.Index == 0:
		return []string{"--node-id", n.ID, "--cluster-enabled", "yes"}
	default:
		return []string{"--node-id", n.ID, "--join", nodes[0].BusAddr()}
	}
}

// Process returns the node's latest process, for measurements. It is nil before the first start.
func (n *Node) Process() *peer.Process {
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.runs) == 0 {
		return nil
	}
	return n.runs[len(n.runs)-1]
}

// Running reports whether the node was started and Kill, Stop or Wait has not finished since.
// A node that exits unexpectedly still counts, so that waiting for the cluster reports the exit.
func (n *Node) Running() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.running
}

// Signal sends a signal to the node's process.
func (n *Node) Signal(s os.Signal) error {
	if !n.Running() {
		return fmt.Errorf("%s is not running", n.ID)
	}
	if err := n.Process().Signal(s); err != nil {
		return n.withLog(err)
	}
	if s == suite.Halt || s == suite.Resume {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.paused = s == suite.Halt
	}
	return nil
}

// Pause suspends the process with SIGSTOP.
func (n *Node) Pause() error { return n.Signal(suite.Halt) }

// Resume continues a paused process.
func (n *Node) Resume() error { return n.Signal(suite.Resume) }

func (n *Node) isPaused() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.paused
}

// Kill sends SIGKILL and waits for the process to exit. It does nothing if the node is not running.
func (n *Node) Kill() {
	if n.Running() {
		n.Process().Kill()
		n.markStopped()
	}
}

// Stop sends SIGTERM and calls Wait.
func (n *Node) Stop(timeout time.Duration) error {
	_ = n.Signal(syscall.SIGTERM) // if the process has already exited, Wait reports its status
	return n.Wait(timeout)
}

// Wait waits for the process to exit, and kills it after the timeout.
// It returns an error unless the process exited in time with status 0.
func (n *Node) Wait(timeout time.Duration) error {
	p := n.Process()
	if p == nil {
		return fmt.Errorf("%s was never started", n.ID)
	}
	defer n.markStopped()
	return n.withLog(p.Wait(timeout))
}

func (n *Node) markStopped() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.running = false
}

// Restart stops the node if it is running, starts it with args and waits until it is ready.
func (n *Node) Restart(args ...string) error {
	if n.Running() {
		if err := n.Stop(time.Minute); err != nil {
			return err
		}
	}
	if err := n.Start(args...); err != nil {
		return err
	}
	return n.AwaitReady(Timeout)
}

// Wipe empties the data directory of a stopped node. It keeps the directory, which may be a mount point.
func (n *Node) Wipe() error {
	entries, err := os.ReadDir(n.Dir())
	if err != nil {
		return err
	}
	for _, e := range entries {
		if err := os.RemoveAll(filepath.Join(n.Dir(), e.Name())); err != nil {
			return err
		}
	}
	return nil
}
