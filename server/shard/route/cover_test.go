package route

import (
	"fmt"
	"math"
	"testing"
	"time"
)

func TestChooseCover(t *testing.T) {
	// Node i leads partition i, and follows the other two.
	nodes := func(leases ...uint64) (all []holder) {
		for i, mask := range leases {
			n := holder{id: fmt.Sprint("n", i), leads: 1 << i, follows: 0b111 &^ (1 << i), leases: new(knownLeases)}
			n.leases.mask.Store(mask)
			n.leases.until.Store(int64(time.Second))
			all = append(all, n)
		}
		return all
	}
	const all = math.MaxUint64
	for _, test := range []struct {
		name           string
		nodes          []holder
		open, leasable uint64
		now            time.Duration
		want           string // node:parts/missed
	}{
		{"no leases", nodes(0, 0, 0), 0b011, all, 0, "n0:001/010 n1:010/001 "},
		{"one holder", nodes(0, 0b101, 0), 0b111, all, 0, "n1:111/000 "},
		{"outdated leases", nodes(0, 0b101, 0), 0b011, all, time.Second, "n0:001/010 n1:010/001 "},
		{"after a refusal", nodes(0, 0b101, 0), 0b111, 0b011, 0, "n1:011/000 n2:100/010 "},
		{"a leader that is asked anyway", nodes(0b010, 0b100, 0), 0b111, all, 0, "n0:001/000 n1:110/001 "},
		{"no leader", nodes(0b010), 0b111, all, 0, "n0:011/000 "},
	} {
		got := ""
		for _, s := range chooseCover(nil, test.nodes, test.open, test.leasable, test.now, 0) {
			got += fmt.Sprintf("%s:%03b/%03b ", s.id, s.parts, s.missed)
		}
		if got != test.want {
			t.Errorf("%s: got %s, want %s", test.name, got, test.want)
		}
	}
}
