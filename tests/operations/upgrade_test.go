package operations

import (
	"os"
	"testing"
	"time"

	"github.com/cachedserver/cached/tests/peer"
)

// TestAnUpgradeUnderLoad puts today's program in the place of an earlier release's, node by node
// and with clients at work, once back and forth, in memory and on disk. Nothing acknowledged may
// be lost: RELEASE=/path/to/cached go test -run TestAnUpgradeUnderLoad ./tests/operations
func TestAnUpgradeUnderLoad(t *testing.T) {
	earlier := os.Getenv("RELEASE")
	if earlier == "" {
		t.Skip("set RELEASE to the program of an earlier release")
	}
	today := peer.Binary(t)
	for _, durable := range []string{"no", "yes"} {
		t.Run("appendonly "+durable, func(t *testing.T) {
			t.Parallel()
			r := newRackOf(t, earlier, 3, "--appendonly", durable)
			l := r.startLoad(6, false)
			for _, step := range []struct {
				node    int
				program string
			}{{0, today}, {1, today}, {0, earlier}, {0, today}, {2, today}} {
				time.Sleep(500 * time.Millisecond)
				r.bin = step.program
				b := r.boxes[step.node]
				b.stop(time.Minute)
				b.start()
				b.awaitReady(2 * time.Minute)
			}
			time.Sleep(500 * time.Millisecond)
			l.end()
			l.check(r.boxes[0])
		})
	}
}
