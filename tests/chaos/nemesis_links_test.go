package chaos

import (
	"os/exec"
	"time"
)

// hang stops a node for longer than an election takes, and than clients wait.
func (n *nemesis) hang() error {
	i := n.any()
	n.notes.fault("stop %d", i)
	if err := n.cluster.Node(i).Pause(); err != nil {
		return err
	}
	n.between(3*time.Second, 9*time.Second)
	n.notes.fault("go on %d", i)
	return n.cluster.Node(i).Resume()
}

// link cuts one link, both ways; the ends reach all others.
func (n *nemesis) link() error {
	a, b := n.two()
	if err := n.cut([]int{a}, []int{b}); err != nil {
		return n.held(err)
	}
	return n.held(n.cut([]int{b}, []int{a}))
}

// slow gives what one node sends less room than it needs: packets wait and are dropped.
func (n *nemesis) slow() error {
	i := n.any()
	rate := []string{"300kbit", "1mbit", "4mbit"}[n.rnd.IntN(3)]
	if err := n.wires.slow(i, rate); err != nil {
		n.notes.fault("links cannot be slowed here (%v)", err)
		return n.pause()
	}
	n.notes.fault("slow %d: %s", i, rate)
	n.between(time.Second, 6*time.Second)
	n.notes.fault("fast %d", i)
	return exec.Command("tc", "-n", n.wires.Space(i), "qdisc", "del", "dev", "eth0", "root").Run()
}

// slow lets node i send so much a second.
func (w *wires) slow(i int, rate string) error {
	return exec.Command("tc", "-n", w.Space(i), "qdisc", "replace", "dev", "eth0", "root", "tbf", "rate", rate, "burst", "8kb", "latency", "300ms").Run()
}
