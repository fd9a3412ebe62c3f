//go:build linux

package migration

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
)

var megabytes = flag.Int("megabytes", 0, "measure a migration of this many MB")

// TestMeasureMemoryAndRate logs the peak memory and the copy rate of a migration, and the time that
// cached restore needs for the same data.
func TestMeasureMemoryAndRate(t *testing.T) {
	if *megabytes == 0 {
		t.Skip("add -megabytes to measure")
	}
	const valueBytes = 1000
	keys, bin := *megabytes*1_000_000/valueBytes, peer.Binary(t)
	from, backup := startRedis(t, newerServer(t, "Redis8")), filepath.Join(t.TempDir(), "backup")
	random, value := rand.NewChaCha8([32]byte{}), make([]byte, valueBytes)
	ttl := func(i int) time.Duration { return time.Duration(i%2) * time.Hour }
	must(t, peer.Loader{Key: peer.Keys20, TTL: ttl, Value: func(int) string { random.Read(value); return string(value) }}.Load(from, 0, keys))

	cluster := startCluster(t, "--maxmemory", fmt.Sprint(*megabytes*3/2+500, "mb"))
	m := migrate(t, from, cluster.Node(0).Addr())
	m.await("Copied")
	m.await("caught up")
	w := startWriters(t, from)
	m.request("cutover")
	var peak []byte
	highWaterMark := regexp.MustCompile(`VmHWM:\s*(.*)`)
	for deadline := time.Now().Add(time.Duration(60+*megabytes/4) * time.Second); !m.exited() && time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", m.cmd.Process.Pid))
		if found := highWaterMark.FindSubmatch(status); found != nil {
			peak = found[1]
		}
	}
	m.exits(0, "Cutover complete")
	t.Logf("peak memory of the copy, the comparison and the cutover: %s", peak)
	w.expectExact(dial(t, cluster.Node(0).Addr()))

	run := func(args ...string) {
		began := time.Now()
		out, err := exec.Command(bin, args...).CombinedOutput()
		t.Logf("cached %s took %v: %s", args[0], time.Since(began), out)
		must(t, err)
	}
	run("backup", backup, "--addr", cluster.Node(0).Addr())
	cluster.Kill()
	run("restore", backup, "--addr", startCluster(t, "--maxmemory", fmt.Sprint(*megabytes*3/2+500, "mb")).Node(0).Addr())
}
