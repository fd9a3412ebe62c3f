package migrate

import (
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/cachedserver/cached/cmd/internal/load"
	"github.com/cachedserver/cached/internal/errtext"
)

// fence makes the source refuse writes.
//
// A cached cluster has a command for this. Any other server is told to require more replicas than
// it can have. Unlike REPLICAOF, that setting leaves the server a healthy primary, so its Sentinels
// neither revert it nor fail over. The replicas get the setting too, in case one is promoted later.
type fence struct {
	a                   *attempt
	primaries, replicas []*fencedNode
}

type fencedNode struct {
	*node
	set, unset []string // commands
	attempted  bool     // set may have taken effect
	persisted  bool     // in the configuration file
}

const unreachableReplicas = "1000000"

// prepareFence reads the settings that the fence will change.
func (a *attempt) prepareFence() (*fence, error) {
	f := &fence{a: a}
	if a.source.kind == cachedCluster {
		f.primaries = []*fencedNode{{node: a.source.seed, set: []string{"FEED", "FENCE"}, unset: []string{"FEED", "UNFENCE"}}}
		return f, nil
	}
	for _, n := range a.source.primaries() {
		primary, err := newFencedNode(n)
		if err != nil {
			return nil, fmt.Errorf("cannot block writes on the source %s: %w", n.addr, load.Reason(err))
		}
		f.primaries = append(f.primaries, primary)
		info, err := n.info("replication")
		if err != nil {
			return nil, err
		}
		for _, addr := range replicaAddrs(info) {
			if replica, err := newFencedNode(a.source.node(addr)); err != nil {
				a.printf("Warning: cannot block writes on the source's replica %s: %v\nIf this replica is promoted, it will accept writes.", addr, load.Reason(err))
			} else {
				f.replicas = append(f.replicas, replica)
			}
		}
	}
	return f, nil
}

func newFencedNode(n *node) (*fencedNode, error) {
	const count, lag = "min-replicas-to-write", "min-replicas-max-lag"
	r, err := n.do("CONFIG", "GET", count, lag)
	if err != nil {
		return nil, err
	}
	old := map[string]string{}
	for i := 0; i+1 < len(r.Elems); i += 2 {
		old[string(r.Elems[i].Str)] = string(r.Elems[i+1].Str)
	}
	if old[count] == "" {
		return nil, fmt.Errorf("it does not support %s", count)
	}
	if old[count] == unreachableReplicas { // left by an interrupted cutover
		old[count] = "0"
	}
	f := &fencedNode{node: n, set: []string{"CONFIG", "SET", count, unreachableReplicas}, unset: []string{"CONFIG", "SET", count, old[count]}}
	if old[lag] == "0" { // which disables the check
		f.set, f.unset = append(f.set, lag, "10"), append(f.unset, lag, "0")
	}
	return f, nil
}

// replicaAddrs lists the replicas that accept connections, which excludes the migration's own link.
func replicaAddrs(info fields) (addrs []string) {
	for i := range info.int("connected_slaves") {
		replica := map[string]string{}
		for field := range strings.SplitSeq(info[fmt.Sprint("slave", i)], ",") {
			name, text, _ := strings.Cut(field, "=")
			replica[name] = text
		}
		if port := replica["port"]; port != "" && port != "0" {
			addrs = append(addrs, net.JoinHostPort(replica["ip"], port))
		}
	}
	return addrs
}

func (f *fence) fenceReplicas() error  { return fenceNodes(f.replicas) }
func (f *fence) fencePrimaries() error { return fenceNodes(f.primaries) }

func fenceNodes(nodes []*fencedNode) error {
	for _, n := range nodes {
		r, err := n.do(n.set...)
		n.attempted = !isReply(err) || isTransient(string(r.Str))
		if err != nil {
			return err
		}
	}
	return nil
}

func (f *fence) nodes() []*fencedNode { return slices.Concat(f.primaries, f.replicas) }

func (f *fence) undo() (err error) {
	for _, n := range f.nodes() {
		if n.attempted {
			_, undoErr := n.do(n.unset...)
			err = errtext.Join(err, undoErr)
		}
	}
	return err
}

// persist makes the fence survive a restart, which the fence of a cached cluster does anyway.
func (f *fence) persist() {
	if f.a.source.kind == cachedCluster {
		return
	}
	for _, n := range f.nodes() {
		_, err := n.do("CONFIG", "REWRITE")
		if n.persisted = err == nil; err != nil {
			f.a.printf("Warning: CONFIG REWRITE failed on %s: %v\nIf this server restarts, it will accept writes again.", n.addr, load.Reason(err))
		}
	}
}

func (f *fence) undoCommands() string {
	var lines []string
	for _, n := range f.nodes() {
		host, port, _ := net.SplitHostPort(n.addr)
		cli := fmt.Sprintf("  redis-cli -h %s -p %s ", host, port)
		if lines = append(lines, cli+strings.Join(n.unset, " ")); n.persisted {
			lines = append(lines, cli+"CONFIG REWRITE")
		}
	}
	return strings.Join(lines, "\n") + "\nIf the source requires a password or TLS, add the redis-cli flags (such as --askpass or --tls) before -h."
}
