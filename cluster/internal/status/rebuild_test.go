package status

import (
	"fmt"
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

// All three nodes have restarted without their replicas, and n0 cannot read its old WAL.
func TestStatusOffersEmptyPartitionsOnlyIfNoMemberHasACopy(t *testing.T) {
	const offer = "continue with empty partitions"
	for name, c := range map[string]struct {
		n2     func(p int, a *Account) // nil: it is unreachable
		remedy string
		unread string
	}{
		"unreachable":       {nil, "start n2", "[n0 n2]"},
		"rejoining":         {func(_ int, a *Account) { a.Joining = true }, "wait for node n2", "[n0 n2]"},
		"its disk is full":  {func(p int, a *Account) { a.Withheld = append(a.Withheld, p) }, "repair the disk of node n2", "[n0 n2]"},
		"it has no old WAL": {func(int, *Account) {}, offer, "[n0]"},
		"it has a copy": {func(p int, a *Account) {
			a.Copies = append(a.Copies, ReplicaAccount{Partition: p, Epoch: 1, CopyStatus: CopyStatus{Node: "n2", Term: 1, Index: 1}})
		}, "wait a few seconds", "[n0]"},
	} {
		in := healthyInput(t)
		var n0, n2 Account
		for p := range in.State.Partitions {
			if n0.Unreadable = append(n0.Unreadable, p); c.n2 != nil {
				c.n2(p, &n2)
			}
		}
		for _, n := range in.State.Nodes {
			n.Lineage++
		}
		if in.Accounts["n0"], in.Accounts["n2"] = n0, n2; c.n2 == nil {
			delete(in.Accounts, "n2")
		}

		st := Build(in).Status()
		if got := fmt.Sprint(st.Problems); !strings.Contains(got, c.remedy) || c.remedy != offer && strings.Contains(got, offer) {
			t.Errorf("%s: want the remedy %q and no other offer, got %s", name, c.remedy, got)
		}
		if got := fmt.Sprint(st.Partitions[0].Unread); got != c.unread {
			t.Errorf("%s: the unread copies are on %s, want %s", name, got, c.unread)
		}
	}
}
