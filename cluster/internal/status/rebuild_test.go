package status

import (
	"strings"
	"testing"

	"github.com/cachedserver/cached/cluster/internal/local"
)

func TestStatusNamesTheNodeWhoseCopyIsAwaited(t *testing.T) {
	g := statusAfterFailures(placedState(t, local.ProtocolVersion, 1, 0, 0, 0), 1)
	g.state.Nodes["n0"].Lineage++
	g.judgeAwaitedCopies()
	if p := g.out.Problems; len(p) != 1 || !p[0].Down || !strings.Contains(p[0].What, "waiting for node n0") || !strings.HasPrefix(p[0].Remedy, "start n0 if it is not running;") {
		t.Errorf("status reports %+v", p)
	}
}
