package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/errtext"
)

// hello is what a node says of itself to whoever asks.
type hello struct {
	Node        NodeID `json:"node"`
	Incarnation uint64 `json:"incarnation"`
	Cluster     string `json:"cluster"` // "" when it belongs to none yet
	Expect      int    `json:"expect"`
	Partitions  int    `json:"partitions"`        // of its cluster, or that it would begin one with
	Unsplit     bool   `json:"unsplit,omitempty"` // see Options.StartUnsplit
	Colocate    string `json:"colocate,omitempty"`
	Knows       uint64 `json:"knows"`              // the newest incarnation that it knows of the node that asks; 0: none
	HasData     bool   `json:"has_data,omitempty"` // it would import standalone data as the founder
	addr        string // where it answered
	member      bool   // it belongs to a cluster, even if it has not loaded the metadata yet
}

// joinRequest asks to be taken as a member, or to be known under a new incarnation.
type joinRequest struct {
	Node       meta.Node `json:"node"`
	Cluster    string    `json:"cluster"`    // that the node belongs to already, or ""
	Partitions int       `json:"partitions"` // that its machine was made for
}

// joinResponse answers it.
type joinResponse struct {
	Cluster string `json:"cluster"` // "" when the one asked belongs to none
	Host    string `json:"host"`    // where the applicant was seen
	Secret  string `json:"secret"`  // that connections prove, by ID; "": none, or an older node answers
	Verdict []byte `json:"verdict"`
}

const (
	joinRetryEvery = 300 * time.Millisecond
	joinTimeout    = 2 * time.Second
	joinWarnAfter  = 10 * time.Second // the other nodes may still be starting until then
	joinWarnEvery  = time.Minute
)

// createCluster makes this node the first of a new cluster.
func (n *Node) createCluster() error {
	n.me.Cluster, n.me.Name, n.me.Founder, n.me.Partitions = randomHex(16), n.options.Name, true, n.options.Partitions
	n.beginSecret()
	if n.importer() != "" {
		n.recordImport(ImportPending)
	}
	if err := n.me.Save(); err != nil {
		return err
	}
	n.bus.SetClusterID(n.me.Cluster)
	n.log.Info("bootstrapping a new cluster", "cluster", n.me.Cluster, "name", n.options.Name)
	return n.metadata.open([]group.ServerID{metaServer(n.me.Node, n.me.Disk)})
}

// joinLoop goes on until this incarnation is a member, and again when the metadata
// says that it is none any more.
func (n *Node) joinLoop() {
	told := "" // what was logged last: each obstacle is told once
	warnAt := time.Now().Add(joinWarnAfter)
	for n.ctx.Err() == nil {
		if n.isMember() {
			told = ""
			if err := n.noteSecretInIdentity(); err != nil {
				n.log.Warn("cannot save the cluster secret; retrying", "error", err)
			}
			n.sleepOrStop(time.Second)
			if err := n.me.Renew(); err != nil {
				n.log.Warn("cannot re-encrypt the node identity file with the new encryption key", "error", err)
			}
			if s := n.Meta(); s.Partitions[0].Epoch == 0 && len(s.Nodes) < s.Expect {
				n.helloAll() // Ready must notice if an expected node stops before it has joined
			}
			if n.tellsSecret() && n.announcesPorts() {
				continue
			}
		}
		if err := n.tryJoin(); err != nil && n.ctx.Err() == nil {
			if err.Error() != told && !n.awaitsOwnElection(err) {
				told = err.Error()
				n.log.Log(n.ctx, joinFailureLevel(err), "cannot join the cluster yet; retrying", "why", told)
			}
			if errors.Is(err, errJoinUnanswered) && time.Now().After(warnAt) {
				warnAt = time.Now().Add(joinWarnEvery)
				n.log.Warn("no address in --join responds; this node cannot serve keys until it has joined", "why", err.Error())
			}
			n.sleepOrStop(joinRetryEvery)
		}
	}
}

// awaitsOwnElection reports whether a join failed only because this node is the sole voter and has
// not elected itself yet. That happens at every first start.
func (n *Node) awaitsOwnElection(err error) bool {
	voters, _ := n.metaMembers()
	return errors.Is(err, errNoMetaLeader) && len(voters) == 1 && voters[0] == n.me.Node
}

// joinFailureLevel returns LevelWarn for a refusal, which usually needs an operator.
func joinFailureLevel(err error) slog.Level {
	if errors.Is(err, meta.ErrRefused) {
		return slog.LevelWarn
	}
	return slog.LevelInfo
}

func (n *Node) isMember() bool {
	self := n.Meta().Nodes[n.me.Node]
	return self != nil && self.Incarnation == n.me.Incarnation
}

var (
	errNoMetaLeader   = errors.New("cannot find a leader for the cluster metadata; check that a majority of the nodes are running")
	errMalformedReply = errors.New("malformed reply")
	errJoinUnanswered = errors.New("no address in --join responds")
	errNoPeers        = errors.New("this node does not know the address of any other node; specify running nodes with --join")
)

func (n *Node) tryJoin() error {
	if n.metadata.leads() {
		return n.joinAsLeader()
	}
	if err := n.askSecret(); err != nil {
		return err
	}
	a := joinRequest{Node: n.record(), Cluster: n.me.Cluster, Partitions: n.options.Partitions}
	if l := n.metadata.leader(); l != "" && l != n.me.Node {
		if b, ok := n.askLeaderToJoin(l, a); ok {
			return n.joinAnswered(b)
		}
	}
	var errs []error
	heard, silent := n.helloAll()
	for _, h := range heard {
		if h.Cluster == "" {
			continue
		}
		if n.me.Cluster != "" && h.Cluster != n.me.Cluster {
			errs = append(errs, fmt.Errorf("%s belongs to another cluster; check the addresses in --join", h.addr))
			continue
		}
		if err := n.requestJoin(a, h.addr); err != nil {
			n.discovery.recordJoin(h.addr, err)
			errs = append(errs, err)
			continue
		}
		return nil
	}
	if len(errs) > 0 {
		return errtext.Join(errs...)
	}
	if len(heard) == 0 {
		if err := n.renewSecret(silent); err != nil {
			return err
		}
	}
	switch {
	case n.me.Cluster != "" && !n.Meta().Born() && !n.me.Founder && len(heard) == 0 && silent == nil:
		return errNoPeers
	case n.me.Cluster != "":
		return errNoMetaLeader
	}
	if n.me.Lost() {
		return errors.New("no member of this node's cluster is reachable. List running members in --join. To create a new cluster instead, start with an empty --dir")
	}
	if n.options.BootstrapExpect > 0 {
		return n.bootstrap(heard)
	}
	return errNobodyToJoin(n.options.Join, heard, silent)
}

// askLeaderToJoin returns the leader's reply. A request without a host must not be relayed,
// because the receiver takes the host from the connection.
func (n *Node) askLeaderToJoin(leader NodeID, a joinRequest) (reply []byte, ok bool) {
	ctx, cancel := context.WithTimeout(n.ctx, joinTimeout)
	defer cancel()
	if a.Node.Host != "" {
		reply, err := n.bus.Call(ctx, leader, kindJoin, encode(a))
		return reply, err == nil
	}
	addr := n.book.lookup(leader)
	if addr == "" {
		return nil, false
	}
	reply, peer, err := n.bus.CallAddr(ctx, addr, kindJoin, encode(a))
	return reply, err == nil && peer.Node == leader
}

// errNobodyToJoin tells why there is nobody to join.
func errNobodyToJoin(join []string, heard []hello, silent error) error {
	list := strings.Join(join, ",")
	switch {
	case len(heard) > 0:
		return fmt.Errorf("%d nodes listed in --join %s are reachable, but none belongs to a cluster yet. To create a cluster, "+
			"either start one node with --cluster-enabled yes and no --join, or start all nodes with --bootstrap-expect", len(heard), list)
	case silent == nil:
		return fmt.Errorf("--join %s points only to this node or to no address at all. Add the address of another running node", list)
	}
	if errors.Is(silent, bus.ErrRefused) || errors.Is(silent, bus.ErrHandshake) || errors.Is(silent, errMalformedReply) {
		return silent // a node was reached, so advice about ports would mislead
	}
	return errtext.Reword(errors.Join(errJoinUnanswered, silent),
		"%v. Check that --join lists the bus ports of running nodes (by default, the client port + 10000)", silent)
}

// requestJoin asks for membership at an address.
func (n *Node) requestJoin(a joinRequest, addr string) error {
	ctx, cancel := context.WithTimeout(n.ctx, 3*joinTimeout)
	defer cancel()
	b, _, err := n.bus.CallAddr(ctx, addr, kindJoin, encode(a))
	if err != nil {
		return err
	}
	return n.joinAnswered(b)
}

// joinAnswered takes in the answer to an application.
func (n *Node) joinAnswered(b []byte) error {
	var adm joinResponse
	if err := json.Unmarshal(b, &adm); err != nil {
		return fmt.Errorf("malformed join response: %w", err)
	}
	if err := decodeVerdict(adm.Verdict); err != nil {
		return err
	}
	if adm.Secret != "" { // the log begins with earlier times
		n.secret.required.Store(true)
		n.bus.RequireSecret()
	}
	if n.me.Cluster == "" && adm.Cluster != "" {
		n.me.Cluster, n.me.Name, n.me.Partitions = adm.Cluster, n.options.Name, n.options.Partitions
		if err := n.me.Save(); err != nil {
			return err
		}
		n.bus.SetClusterID(adm.Cluster)
		if err := n.metadata.open(nil); err != nil {
			return err
		}
		n.log.Info("joined the cluster", "cluster", adm.Cluster)
	}
	for range 50 { // until the log has come here
		if n.isMember() {
			return nil
		}
		n.sleepOrStop(20 * time.Millisecond)
	}
	return errors.New("join request accepted; waiting for the cluster metadata")
}

// joinAsLeader makes this node, which leads the meta group, a member; the first
// of all also gives birth.
func (n *Node) joinAsLeader() error {
	ctx, cancel := context.WithTimeout(n.ctx, joinTimeout)
	defer cancel()
	if !n.Meta().Born() {
		birth := &meta.Birth{
			ClusterID: n.me.Cluster, Name: n.options.Name, Partitions: n.options.Partitions,
			Replicas: n.options.Replicas, HashSeed: randomUint64(), Expect: n.options.BootstrapExpect,
			Secret: n.secretID(), SecretText: n.me.OwnSecret, Importer: n.importer(), Unsplit: n.options.StartUnsplit, Colocated: n.options.Colocate,
		}
		if err := n.proposeMeta(ctx, meta.Command{Kind: meta.Born, Birth: birth}); err != nil {
			return err
		}
	}
	record := n.record()
	record.Host = n.ownHost() // no other node sees this request and fills it in
	if err := n.proposeMeta(ctx, meta.Command{Kind: meta.Join, Node: &record}); err != nil {
		return err
	}
	if n.me.Founder {
		n.me.Founder = false
		return n.me.Save()
	}
	return nil
}

// protocolVersion is what this program's nodes say to each other: of the meta
// group's commands, of entries and snapshots of partitions, of calls. It grows
// with anything that older nodes would not understand, which then stays off until
// Feature has come up to it.
const protocolVersion = meta.FeatureRelease10

// record is this node as the metadata shall know it.
func (n *Node) record() meta.Node {
	_, port, _ := net.SplitHostPort(n.bus.Addr()) //nolint:errcheck // the bus's own
	busPort, _ := strconv.Atoi(port)              //nolint:errcheck // the same
	return meta.Node{
		ID: n.me.Node, Incarnation: n.me.Incarnation, Lineage: n.lineage, Disk: n.me.Disk,
		Host: n.reachedAt(), Port: n.options.Port, TLSPort: n.options.TLSPort, ClusterPort: n.options.ClusterPort, BusPort: busPort,
		HTTPPort: n.options.HTTPPort, Zone: n.options.Zone, Version: n.options.Protocol, Release: n.options.Release,
		Secret: n.secretID(), TakesSecret: n.passwords() != nil, Memory: n.usableMemory(), ReplicaPort: n.options.ReplicaPort,
	}
}

// announcesPorts reports whether the metadata has this node's replica port and TLS port, as far as it can store them.
func (n *Node) announcesPorts() bool {
	s := n.Meta()
	self := s.Nodes[n.me.Node]
	return self == nil || (s.Feature < meta.FeatureRelease7 || self.ReplicaPort == n.options.ReplicaPort) &&
		(s.Feature < meta.FeatureRelease8 || self.TLSPort == n.options.TLSPort)
}

// reachedAt is the host that others reach this node at: as told, as bound, or "" to
// be filled in by who sees the node.
func (n *Node) reachedAt() string {
	if n.options.Advertise != "" {
		return n.options.Advertise
	}
	host, _, _ := net.SplitHostPort(n.bus.Addr()) //nolint:errcheck // the bus's own
	if ip := net.ParseIP(host); ip != nil && ip.IsUnspecified() {
		return ""
	}
	return host
}

// helloAll asks everybody that may be a peer who they are, and says why some did not
// answer.
func (n *Node) helloAll() (heard []hello, silent error) {
	addrs := append(n.book.addresses(), n.joinAddresses()...)
	slices.Sort(addrs)
	addrs = slices.Compact(addrs)
	answers, errs := make([]hello, len(addrs)), make([]error, len(addrs))
	var wait sync.WaitGroup
	for i, addr := range addrs {
		wait.Add(1)
		go func() {
			defer wait.Done()
			answers[i], errs[i] = n.hello(addr)
		}()
	}
	wait.Wait()
	n.discovery.recordHellos(n.me.Node, addrs, answers, errs)
	return slices.DeleteFunc(answers, func(h hello) bool { return h.Node == "" || h.Node == n.me.Node }), errtext.Join(errs...)
}

func (n *Node) hello(addr string) (h hello, err error) {
	ctx, cancel := context.WithTimeout(n.ctx, joinTimeout)
	defer cancel()
	b, peer, err := n.bus.CallAddr(ctx, addr, kindHello, nil)
	if err != nil {
		n.log.Debug("cannot contact a node during discovery", "addr", addr, "error", err)
		if peer.Node == "" { // otherwise the handshake succeeded, so this is a bus port
			n.checkClientPort(addr, err)
		}
		return hello{}, err
	}
	if err := json.Unmarshal(b, &h); err != nil {
		return hello{}, fmt.Errorf("%w from %s: %w", errMalformedReply, addr, err)
	}
	h.addr, h.member = addr, h.Cluster != "" || peer.ClusterID != ""
	n.book.heard(h.Node, h.Incarnation, addr)
	return h, nil
}

func (n *Node) serveHello(r bus.Request) {
	h := hello{Node: n.me.Node, Incarnation: n.me.Incarnation, Expect: n.options.BootstrapExpect, Partitions: n.options.Partitions, Unsplit: n.options.StartUnsplit,
		Colocate: n.options.Colocate.String(), HasData: n.importer() != ""}
	if s := n.Meta(); s.Born() {
		h.Cluster, h.Partitions = s.ClusterID, s.MaxPartitions()
		if asks := s.Nodes[r.From]; asks != nil {
			h.Knows = asks.Incarnation
		}
	}
	r.Reply(encode(h))
}

func encode(v any) []byte {
	b, err := json.Marshal(v)
	if err != nil {
		panic("internal error: cannot encode a cluster message: " + err.Error()) // plain fields only
	}
	return b
}
