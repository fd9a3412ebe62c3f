package chaos

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// TestOutages measures how long clients go without an acknowledged write while a machine is faulty
// (make outages). It fails only on wrong data.
func TestOutages(t *testing.T) {
	runs := number("OUTAGES", 0)
	if runs == 0 {
		t.Skip("the measurement is asked for by OUTAGES=runs (make outages)")
	}
	only := strings.Fields(os.Getenv("OUTAGES_FAULTS"))
	for _, o := range machineOutages {
		if len(only) == 0 || slices.Contains(only, o.name) {
			t.Run(o.name, func(t *testing.T) { o.measure(t, runs) })
		}
	}
}

// startWriters runs a plain client and a cluster client for each node until end is called.
func startWriters(f *testcluster.Cluster, books *ledger) (writers []*writer, end func()) {
	lists, stop := &lengths{of: map[string]int64{}}, make(chan struct{})
	var all sync.WaitGroup
	for home := range f.Size() {
		for _, slots := range []bool{false, true} {
			w := &writer{id: fmt.Sprintf("w%d%t", home, slots), home: home, slots: slots, lists: lists, books: books, cluster: f,
				conns: map[int]*client{}, way: map[string]int{}, last: time.Now()}
			w.begin(-1)
			writers = append(writers, w)
			all.Go(func() { w.run(stop) })
		}
	}
	return writers, sync.OnceFunc(func() { close(stop); all.Wait() })
}

// served waits until each writer's calls begin with the knowledge that a node may hang,
// and all partitions take writes.
func served(writers []*writer, hung int, limit time.Duration) error {
	for _, w := range writers {
		w.begin(hung)
	}

	for end := time.Now().Add(limit); ; time.Sleep(10 * time.Millisecond) {
		i := slices.IndexFunc(writers, func(w *writer) bool { return !w.whole() })
		if i < 0 {
			return nil
		}
		if time.Now().After(end) {
			return fmt.Errorf("%s does not get a write to all partitions within %s", writers[i].id, limit)
		}
	}
}
