package limits

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

var matrixMode = flag.String("matrix", "", "check: compare with "+matrixFile+"; record: raise its figures to those of this run")

var matrixRoutes = flag.String("routes", "", "a regular expression that selects the routes of the matrix")

const (
	matrixFile      = "testdata/memory-matrix.txt"
	matrixMaxMemory = 128 << 20
)

// matrixLoads are the sizes of a request, and the numbers of clients that send one at the same time.
var matrixLoads = []struct{ mib, clients int }{{1, 1}, {1, 8}, {4, 1}, {4, 8}, {16, 1}}

// outcome is what one cell of the matrix costs.
type outcome struct {
	peakRSS float64 // MiB, on the node where it is highest
	evicted float64 // MiB, including the room for the results
	refused int     // requests
}

// TestMemoryMatrix sends large requests of every kind to full servers, and compares their costs with the record.
func TestMemoryMatrix(t *testing.T) {
	if *matrixMode == "" || runtime.GOOS != "linux" {
		t.Skip("needs an idle Linux machine; run it with make matrix")
	}
	recording := *matrixMode == "record"
	recorded, selected := readMatrix(t, recording), regexp.MustCompile(*matrixRoutes)
	routes := slices.DeleteFunc(slices.Clone(routes), func(r route) bool { return !selected.MatchString(r.name) })
	for _, kind := range []string{"standalone", "standalone-appendonly", "cluster", "cluster-appendonly"} {
		t.Run(kind, func(t *testing.T) {
			d, cells := startDeployment(t, kind), float64(len(routes)*len(matrixLoads))
			var meanRise outcome
			for _, r := range routes {
				for _, load := range matrixLoads {
					cell := fmt.Sprintf("%-21s %-15s %3d %7d", kind, r.name, load.mib, load.clients)
					got := d.measure(r, load.mib<<20, load.clients)
					want, known := recorded[cell]
					switch t.Logf("%s %s", cell, got); {
					case recording:
						recorded[cell] = outcome{max(got.peakRSS, want.peakRSS), max(got.evicted, want.evicted), max(got.refused, want.refused)}
					case !known:
						t.Errorf("%s is not recorded", cell)
					case got.exceeds(want, float64(cellSlackMiB+load.mib)):
						t.Errorf("%s: peak RSS, evicted and refused are\n%s, but the record is\n%s", cell, got, want)
					}
					meanRise.peakRSS += (got.peakRSS - want.peakRSS) / cells
					meanRise.evicted += (got.evicted - want.evicted) / cells
				}
			}
			t.Logf("mean change: %+.1f MiB of peak RSS, %+.1f MiB evicted", meanRise.peakRSS, meanRise.evicted)
			if !recording && meanRise.exceeds(outcome{}, meanSlackMiB) {
				t.Errorf("on average, peak RSS is %.1f MiB above the record, and %.1f MiB more are evicted", meanRise.peakRSS, meanRise.evicted)
			}
		})
	}
	if recording {
		writeMatrix(t, recorded)
	}
}

// The timing of garbage collection and eviction moves a single cell by several MiB plus a copy of the
// request. The mean of all cells is steadier, but its peak RSS differs by up to 4 MiB between two runs.
const (
	cellSlackMiB = 12
	meanSlackMiB = 5
)

func (o outcome) exceeds(record outcome, slackMiB float64) bool {
	return o.peakRSS > record.peakRSS+slackMiB || o.evicted > record.evicted+slackMiB || o.refused > record.refused
}

func (o outcome) String() string {
	return fmt.Sprintf("%8.1f %7.1f %7d", o.peakRSS, o.evicted, o.refused)
}

// deployment is a standalone node or a cluster.
type deployment struct {
	*fullCache
	nodes []*peer.Process
}

func startDeployment(t *testing.T, kind string) *deployment {
	args := []string{"--maxmemory", fmt.Sprint(matrixMaxMemory)}
	if strings.HasSuffix(kind, "appendonly") {
		args = append(args, "--appendonly", "yes")
	}
	d := &deployment{}
	if strings.HasPrefix(kind, "cluster") {
		c := testcluster.Run(t, testcluster.Options{Nodes: 3, SpreadLeaders: true, Args: args})
		if err := c.AwaitSettled(testcluster.Timeout); err != nil {
			t.Fatal(err)
		}
		for _, n := range c.Nodes() {
			d.nodes = append(d.nodes, n.Process())
		}
	} else {
		// An automatic rewrite of the log would add its memory to whichever cell happens to be running.
		p, _ := harness.StartCached(t, append(args, "--dir", t.TempDir(), "--auto-aof-rewrite-percentage", "0")...)
		d.nodes = append(d.nodes, p)
	}
	d.fullCache = &fullCache{t: t, client: harness.Dial(t, d.nodes[0])}
	for deadline := time.Now().Add(testcluster.Timeout); time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		if info, err := d.client.Info("persistence"); err != nil || info["loading"] == "0" {
			break
		}
	}
	d.expect("OK", "PREFIX", "SET", keptPrefix, "POLICY", "noeviction")
	return d
}

// measure runs one cell on a full deployment, and then deletes the cell's keys.
func (d *deployment) measure(r route, size, clients int) (o outcome) {
	if r.input != nil {
		for _, command := range r.input(size) {
			harness.Must(d.t, d.client, command...)
		}
	}
	d.fill()
	before := d.sizeAfter(150 * time.Millisecond)
	for _, p := range d.nodes {
		if err := p.ResetPeakRSS(); err != nil {
			d.t.Fatal(err)
		}
	}
	o.refused = d.sendTogether(r, size, clients)
	after := d.sizeAfter(150 * time.Millisecond)
	for _, p := range d.nodes {
		peak, err := p.PeakRSS()
		if err != nil {
			d.t.Fatal(err)
		}
		o.peakRSS = max(o.peakRSS, mib(peak))
	}
	results := d.deleteMatching(outputPrefix + "*")
	d.deleteMatching(keptPrefix + "*")
	o.evicted = mib((before - (after - results)) * fillerBytes)
	return o
}

// sendTogether spreads the clients over the nodes, and returns how many of their requests were refused.
func (d *deployment) sendTogether(r route, size, clients int) int {
	var refused atomic.Int64
	var senders sync.WaitGroup
	start := make(chan struct{})
	for i := range clients {
		c, err := peer.Dial(d.nodes[i%len(d.nodes)].Addr)
		if err != nil {
			d.t.Fatal(err)
		}
		commands := r.request(size, fmt.Sprint(outputPrefix, i, ":"))
		senders.Go(func() {
			defer c.Close()
			<-start
			if err := sendRequest(c, commands); errors.As(err, new(peer.ErrReply)) && strings.Contains(err.Error(), "OOM") {
				refused.Add(1)
			} else if err != nil {
				d.t.Errorf("%s of %d bytes: %v", r.name, size, err)
			}
		})
	}
	close(start)
	senders.Wait()
	return int(refused.Load())
}

// sendRequest returns the first error, including one in the reply of EXEC.
func sendRequest(c *peer.Client, commands [][]string) error {
	for _, command := range commands {
		reply, err := c.Do(command...)
		if err != nil {
			return err
		}
		elements, _ := reply.([]any)
		for _, e := range elements {
			if err, failed := e.(error); failed {
				return err
			}
		}
	}
	return nil
}

// deleteMatching returns how many keys it deleted.
func (d *deployment) deleteMatching(pattern string) int64 {
	keys, _ := harness.Must(d.t, d.client, "KEYS", pattern).([]any)
	for batch := range slices.Chunk(keys, 1000) {
		args := []string{"DEL"}
		for _, key := range batch {
			args = append(args, key.(string))
		}
		d.expect(fmt.Sprint(len(batch)), args...)
	}
	return int64(len(keys))
}

const matrixHeader = "# deployment          route           MiB clients peak RSS evicted refused\n"

func readMatrix(t *testing.T, mayBeMissing bool) map[string]outcome {
	text, err := os.ReadFile(matrixFile)
	if err != nil && !(mayBeMissing && errors.Is(err, os.ErrNotExist)) {
		t.Fatal(err)
	}
	cells, width := map[string]outcome{}, strings.Index(matrixHeader, " peak RSS")
	for line := range strings.Lines(strings.TrimPrefix(string(text), matrixHeader)) {
		var o outcome
		if _, err := fmt.Sscan(line[min(width, len(line)):], &o.peakRSS, &o.evicted, &o.refused); err != nil {
			t.Fatalf("%s: %q: %v", matrixFile, line, err)
		}
		cells[line[:width]] = o
	}
	return cells
}

func writeMatrix(t *testing.T, cells map[string]outcome) {
	text := matrixHeader
	for _, cell := range slices.Sorted(maps.Keys(cells)) {
		text += fmt.Sprintf("%s %s\n", cell, cells[cell])
	}
	if err := os.WriteFile(matrixFile, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}
