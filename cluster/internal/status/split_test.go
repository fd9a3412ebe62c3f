package status

import (
	"testing"

	"github.com/cachedserver/cached/cluster/overload"
	"github.com/cachedserver/cached/cluster/placement"
)

func TestSplitIsSuggestedOnlyIfItRelievesTheLeader(t *testing.T) {
	for source, want := range map[overload.Source]bool{overload.None: false, overload.Handshakes: false, overload.Commands: true} {
		x := SplitStatus{Reason: placement.SplitNoSpare}
		if x.adviseOnCPU("a", source, runSplit.String()); (x.Advice != "") != want {
			t.Errorf("overload %q: advice %q", source, x.Advice)
		}
	}
}
