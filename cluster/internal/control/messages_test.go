package control

import (
	"strings"
	"testing"

	"github.com/cachedserver/cached/cluster/internal/wire"
)

func TestDescribeMetaStepNamesTheNode(t *testing.T) {
	for step, want := range map[string]string{
		"promote " + string(wire.MetaServer("n2", "1a")): "make n2 a voting member of the Raft group",
		"transfer leadership":                            "transfer leadership of the Raft group",
	} {
		if got := describeMetaStep(step); !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %q, want prefix %q", step, got, want)
		}
	}
}
