package chaos

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"slices"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// nemesis brings trouble, one seeded fault after the other. It never takes away more
// than the promise allows: a process whose memory is gone is given back, and is ready,
// before the next is killed. Stops and cuts may come on top of anything.
type nemesis struct {
	cluster *testcluster.Cluster
	wires   *wires // nil: all nodes are on loopback, and no link can be cut
	notes   *notes
	rnd     *rand.Rand
	disk    bool // values are on disk: all may be killed at once
	lazy    bool // but not all of them are synced: who finds its machine restarted is empty

	twoReplicas bool // no node may be killed during another fault

	setup   setup
	auditor *auditor
	// longFaults names the machine faults that last long enough for all status checks. If it is nil, half of them do.
	longFaults []string

	joined int // nodes added so far
	boots  int // reboots simulated so far
}

// faults by name; those that need wires are left out where there are none.
var faults = map[string]func(*nemesis) error{
	"kill":       (*nemesis).kill,
	"wipe":       (*nemesis).wipe,
	"twice":      (*nemesis).twice,
	"pause":      (*nemesis).pause,
	"pauseMost":  (*nemesis).pauseMost,
	"leave":      (*nemesis).leave,
	"roll":       (*nemesis).roll,
	"join":       (*nemesis).join,
	"drain":      (*nemesis).drain,
	"remove":     (*nemesis).remove,
	"pauseKill":  (*nemesis).pauseKill,
	"powerLoss":  (*nemesis).powerLoss,
	"reboot":     (*nemesis).reboot,
	"rebootOne":  (*nemesis).rebootOne,
	"split":      (*nemesis).split,
	"isolate":    (*nemesis).isolate,
	"oneWay":     (*nemesis).oneWay,
	"ring":       (*nemesis).ring,
	"bridge":     (*nemesis).bridge,
	"flap":       (*nemesis).flap,
	"cutAndKill": (*nemesis).cutAndKill,
	"hang":       (*nemesis).hang,
	"link":       (*nemesis).link,
	"slow":       (*nemesis).slow,
	"lostFile":   (*nemesis).lostFile,
	"cutFile":    (*nemesis).cutFile,
	"oldFiles":   (*nemesis).oldFiles,
	"overload":   (*nemesis).overload,
	"reconnects": (*nemesis).reconnects,
}

// always, onWires and onDisk are the faults that may be chosen.
var (
	always = []string{"kill", "wipe", "twice", "pause", "pauseMost", "leave", "roll", "join", "drain", "remove", "pauseKill", "hang",
		"lostFile", "cutFile", "oldFiles"}
	onWires = []string{"split", "isolate", "oneWay", "ring", "bridge", "flap", "cutAndKill", "link", "slow"}
	onDisk  = []string{"powerLoss"}
	onLazy  = []string{"reboot", "rebootOne"}
)

// choose is the next fault. A third are machine faults, and all if the others would lose the only replica.
func (n *nemesis) choose() string {
	if n.rnd.IntN(3) == 0 || n.setup.replicas == 1 {
		f, _ := n.setup.chooseFault(n.running(), n.rnd)
		return f.name
	}
	names := always
	if n.wires != nil {
		names = append(names[:len(names):len(names)], onWires...)
	}
	if n.disk {
		names = append(names[:len(names):len(names)], onDisk...)
	}
	if n.lazy && n.wires != nil { // changing the boot ID needs the same permissions
		names = append(names[:len(names):len(names)], onLazy...)
	}
	return names[n.rnd.IntN(len(names))]
}

// strike does a fault and waits until the cluster is whole again.
func (n *nemesis) strike(name string) error {
	if n.wires == nil && slices.Contains(onWires, name) {
		name = "pause" // no link can be cut here
	}
	if n.twoReplicas && (name == "pauseKill" || name == "cutAndKill") {
		name = "kill"
	}
	n.notes.fault("%s", name)
	if err := n.inject(name); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	n.notes.fault("%s is over", name)
	if err := n.cluster.AwaitReady(90 * time.Second); err != nil {
		return fmt.Errorf("after %s: %w", name, err)
	}
	if n.twoReplicas { // a node stays ready while its fenced replicas resync
		time.Sleep(time.Second) // the fault can still lead to a fence
		if err := n.cluster.AwaitHealthy(90 * time.Second); err != nil {
			return fmt.Errorf("after %s: %w", name, err)
		}
	}
	n.notes.fault("ready")
	return nil
}

func (n *nemesis) inject(name string) error {
	f := machineFaultNamed(name)
	switch {
	case f == nil:
		n.auditor.beginOtherFault()
		return faults[name](n)
	case slices.Contains(n.longFaults, name) || n.longFaults == nil && n.rnd.IntN(2) == 0:
		return n.failMachine(f, longFault)
	}
	return n.failMachine(f, time.Duration(500+n.rnd.IntN(2500))*time.Millisecond)
}

func isFault(name string) bool { return faults[name] != nil || machineFaultNamed(name) != nil }

// running returns the indexes of the running nodes.
func (n *nemesis) running() (indexes []int) {
	for _, node := range n.cluster.Running() {
		indexes = append(indexes, node.Index)
	}
	return indexes
}

// any is a node that runs.
func (n *nemesis) any() int {
	all := n.running()
	return all[n.rnd.IntN(len(all))]
}

// two are two nodes that run.
func (n *nemesis) two() (int, int) {
	all := n.running()
	n.rnd.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all[0], all[1]
}

// between waits for a while, mostly for less than an election takes.
func (n *nemesis) between(least, most time.Duration) {
	time.Sleep(least + time.Duration(n.rnd.Int64N(int64(most-least))))
}

func (n *nemesis) kill() error { return n.killed(n.any(), false) }
func (n *nemesis) wipe() error { return n.killed(n.any(), !n.disk) }

func (n *nemesis) killed(i int, wipe bool) error {
	n.notes.fault("kill %d, wipe %v", i, wipe)
	n.cluster.Node(i).Kill()
	n.between(0, 3*time.Second)
	if wipe {
		if err := n.cluster.Node(i).Wipe(); err != nil {
			return err
		}
	}
	n.notes.fault("start %d", i)
	return n.cluster.Node(i).Start()
}

// twice: the same node fails again while it is being filled.
func (n *nemesis) twice() error {
	i := n.any()
	if err := n.killed(i, false); err != nil {
		return err
	}
	n.between(50*time.Millisecond, 2*time.Second)
	return n.killed(i, false)
}

func (n *nemesis) pause() error {
	i := n.any()
	n.notes.fault("stop %d", i)
	if err := n.cluster.Node(i).Pause(); err != nil {
		return err
	}
	n.between(50*time.Millisecond, 4*time.Second)
	n.notes.fault("go on %d", i)
	return n.cluster.Node(i).Resume()
}

// pauseMost stops nodes one after the other, and lets them go on in another order.
func (n *nemesis) pauseMost() error {
	a, b := n.two()
	for _, i := range []int{a, b} {
		n.notes.fault("stop %d", i)
		if err := n.cluster.Node(i).Pause(); err != nil {
			return err
		}
		n.between(10*time.Millisecond, 1500*time.Millisecond)
	}
	for _, i := range []int{a, b} {
		n.notes.fault("go on %d", i)
		if err := n.cluster.Node(i).Resume(); err != nil {
			return err
		}
		n.between(10*time.Millisecond, 1500*time.Millisecond)
	}
	return nil
}

// pauseKill: a node dies while another stands still, which then goes on as if nothing
// had been.
func (n *nemesis) pauseKill() error {
	a, b := n.two()
	n.notes.fault("stop %d", a)
	if err := n.cluster.Node(a).Pause(); err != nil {
		return err
	}
	n.between(100*time.Millisecond, 2*time.Second)
	err := n.killed(b, false)
	n.between(0, time.Second)
	n.notes.fault("go on %d", a)
	return errors.Join(err, n.cluster.Node(a).Resume())
}

func (n *nemesis) leave() error { return n.left(n.any()) }

func (n *nemesis) left(i int) error {
	n.notes.fault("end %d", i)
	if err := n.terminate(i); err != nil {
		return err
	}
	n.between(0, time.Second)
	n.notes.fault("start %d", i)
	return n.cluster.Node(i).Start()
}

// terminate stops node i, which must exit in time. Any exit status is accepted.
func (n *nemesis) terminate(i int) error {
	err := n.cluster.Node(i).Stop(30 * time.Second)
	if _, exited := errors.AsType[*exec.ExitError](err); exited {
		return nil
	}
	return err
}

// roll restarts all nodes, each when the one before is ready.
func (n *nemesis) roll() error {
	for _, i := range n.running() {
		n.auditor.beginOtherFault() // status is rightly ok between two restarts
		if err := n.left(i); err != nil {
			return err
		}
		if err := n.cluster.AwaitReady(60 * time.Second); err != nil {
			return err
		}
	}
	return nil
}

// join adds a node, up to two more than there were.
func (n *nemesis) join() error {
	if n.joined == 2 {
		return n.kill()
	}
	n.joined++
	n.notes.fault("join %d", n.cluster.Size())
	_, err := n.cluster.Add()
	return err
}

// drain has the others take over all that a node holds, and gives it back.
func (n *nemesis) drain() error {
	i := n.any()
	if err := n.freed(i, "DRAIN"); err != nil {
		return err
	}
	n.notes.fault("undrain %d", i)
	if _, err := finally(n.cluster, "NODE", "UNDRAIN", string(name(i))); err != nil {
		return err
	}
	return n.cluster.AwaitHealthy(time.Minute)
}

// remove takes a node out of the cluster; it joins anew.
func (n *nemesis) remove() error {
	i := n.any()
	if err := n.freed(i, "REMOVE"); err != nil {
		return err
	}
	if err := n.terminate(i); err != nil {
		return err
	}
	if err := n.cluster.Node(i).Wipe(); err != nil {
		return err
	}
	n.notes.fault("start %d", i)
	if err := n.cluster.Node(i).Start(); err != nil {
		return err
	}
	return n.cluster.AwaitHealthy(time.Minute)
}

// freed asks for node i to be emptied, and waits until it is.
func (n *nemesis) freed(i int, how string) error {
	n.notes.fault("%s %d", how, i)
	if _, err := finally(n.cluster, "NODE", how, string(name(i))); err != nil {
		return err
	}
	other := n.cluster.Node((i + 1) % n.cluster.Size())
	return other.AwaitStatus("node without copies", time.Minute, func(st *cluster.Status) bool {
		return !slices.ContainsFunc(st.Nodes, func(x cluster.NodeStatus) bool {
			return x.ID == name(i) && (x.Replicas > 0 || how == "REMOVE")
		})
	})
}

// powerLoss kills all at once.
func (n *nemesis) powerLoss() error { return n.down(false) }

// reboot is a power loss after which nothing that was not synced is trusted, though here
// all of it is there: so the most complete of the logs has all that was acknowledged.
func (n *nemesis) reboot() error { return n.down(true) }

func (n *nemesis) rebootOne() error {
	i := n.any()
	if err := n.changeBootID(i); err != nil {
		return err
	}
	return n.killed(i, false)
}

func (n *nemesis) down(reboot bool) error {
	all := n.running()
	n.notes.fault("kill all")
	n.cluster.Kill()
	for _, i := range all {
		if reboot {
			if err := n.changeBootID(i); err != nil {
				return err
			}
		}
	}
	for _, i := range all {
		if err := n.cluster.Node(i).Start(); err != nil {
			return err
		}
	}
	return nil
}

// cut drops what goes from some nodes to others.
func (n *nemesis) cut(from, to []int) error {
	for _, i := range from {
		for _, j := range to {
			if i == j {
				continue
			}
			n.notes.fault("cut %d -> %d", i, j)
			if err := n.wires.Cut(i, j); err != nil {
				return err
			}
		}
	}
	return nil
}

// held keeps cuts for a while and heals them.
func (n *nemesis) held(err error) error {
	if err == nil {
		n.between(300*time.Millisecond, 5*time.Second)
	}
	n.notes.fault("heal")
	n.wires.Heal()
	return err
}

func (n *nemesis) sides(k int) (one, other []int) {
	all := n.running()
	n.rnd.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all[:k], all[k:]
}

func (n *nemesis) split() error {
	one, other := n.sides(max(1, (len(n.running())-1)/2))
	if err := n.cut(one, other); err != nil {
		return n.held(err)
	}
	return n.held(n.cut(other, one))
}

func (n *nemesis) isolate() error {
	one, other := n.sides(1)
	if err := n.cut(one, other); err != nil {
		return n.held(err)
	}
	return n.held(n.cut(other, one))
}

func (n *nemesis) oneWay() error {
	one, other := n.sides(1)
	if n.rnd.IntN(2) == 0 {
		one, other = other, one
	}
	if n.rnd.IntN(2) == 0 {
		one, other = one[:1], other[:1]
	}
	return n.held(n.cut(one, other))
}

// ring lets each node hear its predecessor alone, and be heard by its successor.
func (n *nemesis) ring() error {
	all, _ := n.sides(len(n.running()))
	for k, i := range all {
		for d := 2; d < len(all); d++ {
			if err := n.cut([]int{i}, []int{all[(k+d)%len(all)]}); err != nil {
				return n.held(err)
			}
		}
	}
	return n.held(nil)
}

// bridge cuts all links but those of one node.
func (n *nemesis) bridge() error {
	_, other := n.sides(1)
	return n.held(n.cut(other, other))
}

// flap cuts and heals in quick succession.
func (n *nemesis) flap() error {
	one, other := n.sides(1)
	for range 3 + n.rnd.IntN(4) {
		if err := n.cut(one, other); err != nil {
			return n.held(err)
		}
		n.between(50*time.Millisecond, 800*time.Millisecond)
		n.wires.Heal()
		n.notes.fault("heal")
		n.between(50*time.Millisecond, 800*time.Millisecond)
	}
	return nil
}

// cutAndKill: a node dies while two others do not hear each other.
func (n *nemesis) cutAndKill() error {
	all, _ := n.sides(len(n.running()))
	if err := n.cut(all[:1], all[1:2]); err != nil {
		return n.held(err)
	}
	n.between(0, time.Second)
	err := n.killed(all[len(all)-1], false)
	n.between(0, time.Second)
	return n.held(err)
}
