package meta

import (
	"testing"

	"github.com/cachedserver/cached/internal/layout"
)

func TestWithdrawnPrefixesAreKeptUntilTheyAreAddedAgain(t *testing.T) {
	var x Colocation
	for _, step := range []struct {
		next, withdrawn string
		released        uint64
	}{{"a: b:", "", 0}, {"b:", "a:", 2}, {"", "a: b:", 3}, {"a:1 b:", "a: !a:1", 3}, {"*", "", 3}} {
		x.Next, _ = layout.ParseRules(step.next)
		x.Releasing = !x.Next.Covers(x.Rules)
		if x.commit(); x.Withdrawn.String() != step.withdrawn || x.Released != step.released {
			t.Errorf("with the rules %q, %q is withdrawn in version %d", step.next, x.Withdrawn, x.Released)
		}
	}
}
