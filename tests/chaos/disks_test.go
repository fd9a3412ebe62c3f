package chaos

import (
	"math/rand/v2"

	"github.com/cachedserver/cached/cluster/wal/simdisk"
)

// disk is where node i keeps the logs and snapshots of its partitions.
func (w *world) disk(i int) *simdisk.Disk {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.disks == nil {
		w.disks = map[int]*simdisk.Disk{}
	}
	if w.disks[i] == nil {
		w.disks[i] = simdisk.New()
	}
	return w.disks[i]
}

// losePower has node i write nothing more, and leaves what was synced and, half of the
// time, some of what was not.
func (w *world) losePower(i int) {
	if !w.hasSimulatedDisks() {
		return
	}
	d := w.disk(i)
	d.End()
	var torn *rand.Rand
	if w.rnd.IntN(2) == 0 {
		torn = w.rnd
	}
	left := d.Crash(true, torn)
	w.mu.Lock()
	w.disks[i] = left
	w.mu.Unlock()
}

func (w *world) wipeDisk(i int) {
	w.mu.Lock()
	delete(w.disks, i)
	w.mu.Unlock()
}
