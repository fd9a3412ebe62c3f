package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/errcode"
	"github.com/cachedserver/cached/internal/respconn"
)

// probeTimeout is longer than a node waits for unreachable peers when it collects the status.
const probeTimeout = 4 * time.Second

// A standing says how suitable a node is for running a subcommand. Higher values are better.
type standing int

const (
	nodeUnreachable standing = iota
	nodeMute                 // it accepts connections, but returns no status
	nodeIsolated             // it has no quorum
	nodeDown                 // it has a quorum, but reports the state down
	nodeServing
	nodeOpaque // it is standalone or rejects the user, so the subcommand must find out more
)

// A probe is the result of asking a node for its status.
type probe struct {
	standing standing
	status   *cluster.Status // nil if the node returned none
	err      error
}

func hasQuorum(s *cluster.Status) bool {
	return len(s.Meta.Voters) > 0 && s.Meta.Alive >= s.Meta.Needed
}

// probe asks the node at t.addr for its status.
func (t *target) probe() probe {
	a, err := t.open()
	if err != nil {
		return probe{standing: nodeUnreachable, err: err}
	}
	defer a.close()
	if info, err := os.Stat(t.passwordFile); err == nil && !info.Mode().IsRegular() {
		return probe{standing: nodeOpaque, err: errors.New("the password file is a pipe, which can be read only once")}
	}
	s := new(cluster.Status)
	err = a.probeStatus(s)
	if errcode.Is(err, "NOPERM") { // a node that is cut off also fails PING, which more users may run
		if _, err := a.askFor(probeTimeout, "PING"); errcode.Is(err, "CLUSTERDOWN") {
			return probe{standing: nodeIsolated, err: err}
		}
	}
	switch {
	case isStandalone(err), errcode.Is(err, "NOAUTH", "WRONGPASS", "NOPERM"):
		return probe{standing: nodeOpaque, err: err}
	case err != nil:
		return probe{standing: nodeMute, err: err}
	case !hasQuorum(s):
		return probe{standing: nodeIsolated, status: s}
	case s.State == "down":
		return probe{standing: nodeDown, status: s}
	}
	return probe{standing: nodeServing, status: s}
}

// probeStatus logs in and reads the status, with a short timeout.
func (a *asked) probeStatus(s *cluster.Status) error {
	password, err := a.target.password()
	if err == nil && password != "" {
		_, err = a.askFor(probeTimeout, respconn.AuthCommand(a.target.username(), password)...)
	}
	if err != nil {
		return err
	}
	r, err := a.askFor(probeTimeout, "NODE", "STATUS")
	if err != nil {
		return err
	}
	return json.Unmarshal(r.Str, s)
}

// probeAll probes the addresses concurrently, so that the timeouts do not add up.
func (t *target) probeAll(addrs ...string) []probe {
	results := make([]probe, len(addrs))
	var wg sync.WaitGroup
	for i, addr := range addrs {
		node := *t
		node.addr = addr
		wg.Go(func() { results[i] = node.probe() })
	}
	wg.Wait()
	return results
}

// bestEndpoint returns the first endpoint with the best standing. If no node is reachable, that is
// the first endpoint, so that the subcommand reports the error.
func (t *target) bestEndpoint(list []endpoint) endpoint {
	if len(list) == 1 {
		return list[0]
	}
	var addrs []string
	for _, e := range list {
		addrs = append(addrs, e.addr())
	}
	node := *t
	node.setEndpoint(list[0])
	best, top := 0, node.probe().standing
	if top >= nodeServing {
		return list[0]
	}
	for i, p := range node.probeAll(addrs[1:]...) {
		if p.standing > top && top < nodeServing {
			best, top = i+1, p.standing
		}
	}
	return list[best]
}

// A missingNode is a member that did not contribute to a status, with the result of probing it from this machine.
type missingNode struct {
	id, addr string
	probe
}

// probeMissing probes the named members of the cluster that s describes.
func (t *target) probeMissing(s *cluster.Status, ids []string) (nodes []missingNode) {
	var addrs []string
	for i := range s.Nodes {
		if n := &s.Nodes[i]; slices.Contains(ids, n.ID) {
			addr := t.addressOf(n)
			nodes, addrs = append(nodes, missingNode{id: n.ID, addr: addr}), append(addrs, addr)
		}
	}
	for i, p := range t.probeAll(addrs...) {
		nodes[i].probe = p
	}
	return nodes
}

// serves reports whether the node serves clients as a member of the cluster that s describes.
func (n missingNode) serves(s *cluster.Status) bool {
	return n.status != nil && n.status.Cluster == s.Cluster && (hasQuorum(n.status) || n.status.Led > 0)
}

// checkLost returns an error if a node that a recovery would give up may still serve clients.
func (t *target) checkLost(s *cluster.Status, lost []string, out io.Writer) error {
	for _, n := range t.probeMissing(s, lost) {
		switch {
		case n.serves(s):
			return fmt.Errorf("node %s is not lost: it serves clients at %s, and only node %s cannot reach it. "+
				"A recovery would create two independent clusters. Repair the network instead", n.id, n.addr, s.Asked)
		case n.standing == nodeOpaque && !isStandalone(n.err):
			return fmt.Errorf("node %s accepts connections at %s, and may be serving clients. Stop it before you recover.\n  problem: %w", n.id, n.addr, n.err)
		case n.standing == nodeUnreachable, isStandalone(n.err), n.status != nil && n.status.Cluster != s.Cluster:
		default:
			fmt.Fprintf(out, "warning: node %s still accepts connections at %s. Stop it, so that it cannot form a second cluster.\n", n.id, n.addr)
		}
	}
	return nil
}

// noteMajority tells the user if a status comes from a node that is cut off from a working cluster.
func (t *target) noteMajority(w io.Writer, reply []byte) {
	var s cluster.Status
	if json.Unmarshal(reply, &s) != nil || hasQuorum(&s) {
		return
	}
	for _, n := range t.probeMissing(&s, unreachableNodes(&s)) {
		if n.serves(&s) {
			fmt.Fprintf(w, "\nnote: node %s serves clients, so node %s is only cut off. Do not recover the cluster. Repair the network, "+
				"and use --addr %s for the status of the other nodes.\n", n.id, s.Asked, n.addr)
			return
		}
	}
}
