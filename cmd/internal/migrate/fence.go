package migrate

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cmd/internal/load"
	"github.com/cachedserver/cached/internal/errtext"
	"github.com/cachedserver/cached/protocol"
)

// fence makes the source refuse writes.
//
// A cached cluster has a command for this. Any other server is told to require more replicas than
// it can have. Unlike REPLICAOF, that setting leaves the server a healthy primary, so its Sentinels
// neither revert it nor fail over. The replicas get the setting too, in case one is promoted later.
//
// A fence has its own connections. Any goroutine may call unpause and undo.
type fence struct {
	m                   *migration
	source              *source
	primaries, replicas []*fencedNode
	unfenced            map[string]string // by address, why writes cannot be blocked on a replica
	found               bool              // an earlier run left all primaries fenced
	paused, undone      atomic.Bool
}

// blocksWrites reports whether a cutover fences the source. A cached cluster that moves as a whole can always be fenced.
func (m *migration) blocksWrites(s *source) bool {
	return !m.WritersStopped || s.kind == cachedCluster && !m.partial()
}

// openFence identifies the source's servers and reads their settings. It changes nothing.
func (m *migration) openFence(s *source) (*fence, error) {
	f := &fence{m: m, source: s, unfenced: map[string]string{}}
	for _, n := range s.primaries() {
		if err := f.addPrimary(n.addr); err != nil {
			f.close()
			return nil, err
		}
	}
	f.found = !slices.ContainsFunc(f.primaries, func(n *fencedNode) bool { return !n.found })
	return f, nil
}

func (f *fence) addPrimary(addr string) error {
	conn, err := f.source.pin(addr)
	if err != nil {
		return err
	}
	n := &fencedNode{pinnedNode: conn}
	f.primaries = append(f.primaries, n)
	if f.source.kind != redisCluster && n.id != f.source.id {
		return fmt.Errorf("%s: %w", addr, errOtherServer)
	}
	if f.source.kind == cachedCluster {
		n.readClusterFence()
		return nil
	}
	info, err := n.info("replication")
	if err != nil {
		return err
	}
	f.m.rememberReplicas(addr, info)
	if f.m.blocksWrites(f.source) {
		if err := n.readSettings(); err != nil {
			return errCannotFence(err)
		}
	}
	listed, _ := listReplicas(info)
	for _, replica := range listed.addrs() {
		if err := f.addReplica(replica, info); err != nil {
			f.unfenced[replica] = load.Reason(err).Error()
		} else if listed[replica] > 1 {
			f.unfenced[replica] = fmt.Sprintf("%d replicas announce this address, and only one of them is reachable at it", listed[replica])
		}
	}
	return nil
}

// addReplica adds the server at addr if it is a replica of the primary. Behind NAT or a sidecar,
// the address that a primary lists can lead to any other server.
func (f *fence) addReplica(addr string, primary fields) error {
	if f.m.ignores(addr) {
		return errors.New("it is ignored at your request")
	}
	conn, err := f.source.pin(addr)
	if err != nil {
		return err
	}
	n := &fencedNode{pinnedNode: conn}
	info, err := n.info("replication")
	switch {
	case err != nil:
	case !follows(info, primary):
		err = errors.New("the server at this address is not a connected replica of the source")
	case slices.ContainsFunc(f.replicas, func(other *fencedNode) bool { return other.id == n.id }):
		err = errors.New("this address leads to another replica of the source")
	case f.m.blocksWrites(f.source):
		err = n.readSettings()
	}
	if err != nil {
		n.close()
		return err
	}
	f.replicas = append(f.replicas, n)
	return nil
}

// errCannotFence explains a server's refusal of a command that the fence needs.
func errCannotFence(err error) error {
	if mayPass(err) {
		return err
	}
	return permanent("a cutover cannot block writes on the source: %w. Allow CONFIG GET and CONFIG SET (ACL rules +config|get +config|set +config|rewrite), "+
		"or pass --writers-stopped and stop the writers yourself before the cutover", err)
}

func (f *fence) nodes() []*fencedNode { return slices.Concat(f.primaries, f.replicas) }

func (f *fence) close() {
	for _, n := range f.nodes() {
		n.close()
	}
}

// inspectSource reports a fence that an earlier run left behind, and the replicas that a cutover
// could not fence. It leaves errors to checkCutover.
func (m *migration) inspectSource(s *source) {
	f, err := m.openFence(s)
	if err != nil {
		return
	}
	defer f.close()
	m.foundFence = f.found
	if left := slices.DeleteFunc(f.nodes(), func(n *fencedNode) bool { return !n.found }); len(left) > 0 {
		m.printf("Warning: an earlier cutover has blocked writes on the source or its replicas. If the applications already use that cutover's target, leave the source as it is.\n"+
			"Otherwise, let this migration finish, or restore the original settings with:\n%s", m.From.undoCommands(left))
	}
	if text := f.describeUnfenced(); text != "" {
		m.Print(strings.TrimSpace(text))
	}
}

// checkCutover returns an error if the source would refuse the fence. It changes nothing.
func (a *attempt) checkCutover() error {
	if a.Scan || !a.blocksWrites(a.source) {
		return nil
	}
	if a.source.kind == cachedCluster {
		return checkClusterFence(a.source.seed)
	}
	for _, primary := range a.source.primaries() {
		conn, err := a.source.pin(primary.addr)
		if err != nil {
			return err
		}
		n := &fencedNode{pinnedNode: conn}
		if err = n.readSettings(); err == nil {
			_, err = n.do(n.same...) // some services allow CONFIG SET only for certain settings
		}
		if n.close(); err != nil {
			return errCannotFence(err)
		}
	}
	return nil
}

// checkClusterFence asks a cached cluster whether the user may fence and release it. FEED cannot be
// probed in a transaction, so a user who may not run ACL DRYRUN passes unchecked.
func checkClusterFence(n *node) error {
	user, err := n.do("ACL", "WHOAMI")
	for _, subcommand := range []string{"FENCE", "UNFENCE"} {
		if err != nil {
			break
		}
		var r protocol.Reply
		if r, err = n.do("ACL", "DRYRUN", string(user.Str), "FEED", subcommand); err == nil && string(r.Str) != "OK" {
			return permanent("a cutover cannot block writes on the source: %s. Add the ACL rule +feed", r.Str)
		}
	}
	if isReply(err) {
		return nil
	}
	return err
}

// verify returns an error if another server may have replaced a primary.
func (f *fence) verify() error {
	if f.source.kind == cachedCluster {
		return nil
	}
	for i, n := range f.primaries {
		info, err := n.info("replication")
		switch state := info["master_failover_state"]; {
		case err != nil:
			return err
		case info["role"] != "master" || state != "" && state != "no-failover":
			return fmt.Errorf("the source %s is failing over", n.addr)
		case info["master_replid"] != f.source.shards[i].link.Load().Position().ID:
			return fmt.Errorf("the replication ID of the source %s has changed, so it has restarted or failed over", n.addr)
		}
		known := f.m.rememberReplicas(n.addr, info)
		for _, addr := range known.addrs() {
			if f.m.ignores(addr) {
				continue
			}
			if what := f.checkReplica(addr, known[addr], info); what != "" {
				return errFailover(addr, "the replica %s of the source %s %s", addr, n.addr, what)
			}
		}
	}
	return nil
}

// checkReplica returns "" if count replicas with the address still follow the primary. Otherwise it
// describes what has happened.
func (f *fence) checkReplica(addr string, count int, primary fields) string {
	listed, silent := listReplicas(primary)
	if i := slices.IndexFunc(f.replicas, func(n *fencedNode) bool { return n.addr == addr }); i >= 0 {
		if info, _ := f.replicas[i].info("replication"); listed[addr] < count || !follows(info, primary) {
			return departure(info, primary)
		}
		silent[addr]-- // the replica has just replied
	} else if f.unfenced[addr] == "" {
		f.unfenced[addr] = "it connected during the cutover"
	}
	if listed[addr] >= count && silent[addr] <= 0 {
		return ""
	}
	if f.paused.Load() { // dialing an unreachable server would prolong the pause
		return departure(nil, primary)
	}
	n := node{addr: addr, dial: f.source.Dial}
	defer n.close()
	info, _ := n.info("replication")
	return departure(info, primary)
}

var errUndone = errors.New("the cutover was aborted")

func (f *fence) fenceReplicas() error  { return f.fenceNodes(f.replicas) }
func (f *fence) fencePrimaries() error { return f.fenceNodes(f.primaries) }

func (f *fence) fenceNodes(nodes []*fencedNode) error {
	if !f.m.blocksWrites(f.source) {
		return nil
	}
	for _, n := range nodes {
		if err := f.fenceNode(n); err != nil {
			return err
		}
	}
	return nil
}

func (f *fence) fenceNode(n *fencedNode) error {
	n.changing.Lock()
	defer n.changing.Unlock()
	if f.undone.Load() {
		return errUndone
	}
	_, err := n.do(n.set...)
	n.attempted = n.attempted || err == nil || mayPass(err)
	return err
}

// pause holds back the source's writers for at most d. If a primary does not allow CLIENT PAUSE,
// pause fences the primaries instead, and the writers see errors even if the cutover is aborted.
func (f *fence) pause(d time.Duration) error {
	if !f.m.blocksWrites(f.source) {
		return nil
	}
	f.paused.Store(true)
	for _, n := range f.primaries {
		if f.undone.Load() {
			return errUndone
		}
		_, err := n.do("CLIENT", "PAUSE", strconv.FormatInt(d.Milliseconds(), 10), "WRITE")
		f.paused.Store(true) // the deadline may have ended the pause on the other primaries meanwhile
		if isReply(err) && !mayPass(err) {
			return f.fencePrimaries()
		} else if err != nil {
			return err
		}
	}
	return nil
}

// unpause ends the pause early. It ignores errors, because the pause also expires by itself.
func (f *fence) unpause() {
	if f.paused.Swap(false) {
		for _, n := range f.primaries {
			n.do("CLIENT", "UNPAUSE") //nolint:errcheck // see above
		}
	}
}

// undo makes all servers accept writes, unless an earlier run had already fenced the source: its
// applications may have moved. The error includes the commands that complete the repair.
func (f *fence) undo() error {
	if f.undone.Store(true); f.found {
		return nil
	}
	nodes := f.nodes()
	errs := make([]error, len(nodes))
	var work sync.WaitGroup // an unreachable server must not delay the others
	for i, n := range nodes {
		work.Go(func() { errs[i] = n.release() })
	}
	work.Wait()
	var left []*fencedNode
	for i, n := range nodes {
		if errs[i] != nil {
			left = append(left, n)
		}
	}
	if len(left) == 0 {
		return nil
	}
	return fmt.Errorf("%w\nThe source may still refuse writes. To make it writable, run:\n%s", errtext.Join(errs...), f.source.undoCommands(left))
}

// persist makes the fence survive a restart, which the fence of a cached cluster does anyway. It
// returns a warning for each server on which that failed.
func (f *fence) persist() (warnings string) {
	if f.source.kind == cachedCluster || !f.m.blocksWrites(f.source) {
		return ""
	}
	for _, n := range f.nodes() {
		err := insist(func() error {
			_, err := n.do("CONFIG", "REWRITE")
			return err
		})
		if n.inFile = n.inFile || err == nil; err != nil {
			warnings += fmt.Sprintf("Warning: CONFIG REWRITE failed on %s: %v\nIf this server restarts, it will accept writes again.\n", n.addr, load.Reason(err))
		}
	}
	return warnings
}

// describeUnfenced returns a warning for each replica that keeps its settings.
func (f *fence) describeUnfenced() (warnings string) {
	if !f.m.blocksWrites(f.source) {
		return ""
	}
	for _, addr := range slices.Sorted(maps.Keys(f.unfenced)) {
		warnings += fmt.Sprintf("Warning: cannot block writes on the source's replica %s: %s\nIf this replica is promoted, it will accept writes.\n", addr, f.unfenced[addr])
	}
	return warnings
}
