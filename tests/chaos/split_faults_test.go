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
	processHang
	diskError
	diskFull
	readError // while the parent is being recovered
)

// stopsNode reports whether the victims have to be restarted.
func (k faultKind) stopsNode() bool { return k < networkCut }

// splitFault is a fault at a point of a split or a move.
type splitFault struct {
	point
	kind faultKind
}

func (x *trial) victimsOf(f splitFault) (nodes []int) {
	for _, role := range victimRoles[f.victims] {
		if role < len(x.roles) {
			nodes = append(nodes, x.roles[role])
		}
	}
	return nodes
}

// recordOutages tells the job ledger on which nodes requests may fail. Several victims cost a quorum, which affects all nodes.
func (x *trial) recordOutages(nodes []int) {
	if x.jobs == nil {
		return
	}
	if len(nodes) > 1 {
		nodes = x.roles
	}
	for _, i := range nodes {
		x.outages = append(x.outages, x.jobs.ledger.Outage(i, false))
	}
}

// begin starts a fault on the goroutine that has reached its point.
func (x *trial) begin(f splitFault) {
	x.active, x.due = &f, x.due[1:]
	x.restarting.Lock()
	defer x.restarting.Unlock()
	w := x.world
	w.notes.fault("%v", f)
	x.begun <- struct{}{}
	x.recordOutages(x.victimsOf(f))
	for _, i := range x.victimsOf(f) {
		switch f.kind {
		case processHang:
			w.machine(i).resumeAt.Store(time.Now().Add(faultDurations[w.rnd.IntN(len(faultDurations))]).UnixNano())
		case networkCut:
			w.net.Pause(name(i))
		case messageDelay:
			for j := 1; j < len(w.nodes); j++ {
				w.net.Cut(name(i), name((i+j)%len(w.nodes)))
			}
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

// faultDurations fall on either side of an attempt's timeouts.
var faultDurations = []time.Duration{10 * time.Millisecond, 300 * time.Millisecond, 700 * time.Millisecond, 2500 * time.Millisecond}

// repair ends the active fault.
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
	time.Sleep(faultDurations[rnd.IntN(len(faultDurations))])
	for _, i := range x.victimsOf(f) {
		w.machine(i).Wake()
	}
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
