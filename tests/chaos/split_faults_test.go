package chaos

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/cachedserver/cached/cluster/datadir"
	"github.com/cachedserver/cached/cluster/wal/simdisk"
)

type faultKind int

const (
	processCrash faultKind = iota
	powerLoss
	saveAndStop
	saveAndEnableWAL
	networkCut
	messageDelay // the victims still receive
	diskError
	diskFull
	readError // while the parent is being recovered
)

// stopsNode reports whether the victims have to be restarted.
func (k faultKind) stopsNode() bool { return k < networkCut }

// splitFault is a fault at a point of a split.
type splitFault struct {
	point
	kind faultKind
}

func (x *trial) victimsOf(f splitFault) (nodes []int) {
	for _, role := range victimRoles[f.victims] {
		nodes = append(nodes, x.roles[role])
	}
	return nodes
}

// begin starts a fault on the goroutine that has reached its point.
func (x *trial) begin(f splitFault) {
	x.active, x.due = &f, x.due[1:]
	x.restarting.Lock()
	defer x.restarting.Unlock()
	w := x.world
	w.notes.fault("%v", f)
	x.begun <- struct{}{}
	for _, i := range x.victimsOf(f) {
		switch f.kind {
		case networkCut:
			w.net.Pause(name(i))
		case messageDelay:
			w.net.Cut(name(i), name((i+1)%3))
			w.net.Cut(name(i), name((i+2)%3))
		case diskError:
			w.disk(i).FailAt(1, simdisk.Error)
		case diskFull:
			w.disk(i).Fill()
		case readError: // see readDisk
		default:
			x.down[i], w.node(i).dead = true, true
			w.net.Crash(name(i))
			w.disk(i).End()
		}
	}
}

// repair ends the active fault. Its duration falls on either side of the split's timeouts.
func (x *trial) repair() {
	w, f := x.world, *x.active
	rnd := rand.New(rand.NewPCG(w.seed, xxhash.Sum64String(f.String())))
	var torn *rand.Rand
	if f.event != "" && rnd.IntN(2) == 0 {
		torn = rnd
	}
	for _, i := range x.victimsOf(f) {
		if f.kind.stopsNode() {
			x.stop(i, f.kind, torn)
		}
	}
	time.Sleep([]time.Duration{10, 300, 700, 2500}[rnd.IntN(4)] * time.Millisecond)
	x.restarting.Lock()
	defer x.restarting.Unlock()
	x.active = nil
	for _, counts := range x.events { // the next point counts from here
		clear(counts)
	}
	w.net.HealAll()
	w.durable = w.durable || f.kind == saveAndEnableWAL
	for _, i := range x.victimsOf(f) {
		w.disk(i).MakeRoom()
		w.disk(i).FailAt(0, simdisk.Error)
		if f.kind.stopsNode() {
			x.down[i] = false
			w.open(i)
			x.checkWALAccepted(i)
		}
	}
}

// stop closes node i, and leaves its disk as the next process finds it.
func (x *trial) stop(i int, kind faultKind, torn *rand.Rand) {
	w := x.world
	if n := w.node(i); kind == saveAndStop || kind == saveAndEnableWAL {
		if err := n.node.SaveAndClose(false); err != nil {
			w.t.Error(err)
		}
	}
	w.close(i)
	w.disks[i] = w.disk(i).Crash(kind == powerLoss, torn)
	if kind == powerLoss {
		w.machine(i).boots.Add(1)
	}
	// In these cases the node renames or deletes the WAL directory through the operating system.
	if _, err := os.Stat(filepath.Join(w.folder(i), "saved", "manifest.json")); err == nil || kind == powerLoss && w.everySecond {
		if err := w.disk(i).Export(); err != nil {
			w.t.Error(err)
		}
		w.wipeDisk(i)
	}
}

// checkWALAccepted fails if a restarted node has rejected its WAL, which a resync would hide.
func (x *trial) checkWALAccepted(i int) {
	w := x.world
	_, err := os.Stat(filepath.Join(w.folder(i), datadir.WALDir+datadir.AsideSuffix))
	if err == nil && (w.machine(i).boots.Load() == 0 || !w.everySecond) {
		w.t.Errorf("%s has moved its WAL aside", name(i))
	}
}
