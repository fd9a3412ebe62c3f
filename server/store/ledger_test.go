package store

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cachedserver/cached/internal/namespace"
	"github.com/cachedserver/cached/server/value"
)

// tagged is a value as the model knows it.
type tagged struct {
	tags []value.Tag
	born uint64
	dead bool // one of its tags was invalidated since
}

// current asks the Ledger what the model knows.
func (v *tagged) current(l *Ledger) bool {
	return !slices.ContainsFunc(v.tags, func(tag value.Tag) bool { return l.Since(tag) > v.born })
}

// TestNoInvalidationIsMissedWhicheverLedgersAreMerged compares Ledgers of all sizes, on
// whose places many tags fall, with values that remember themselves what became of them.
// Values go from one to another with the state, as they do in a snapshot: a cluster's
// into a node that is alone, and back. Too much may be out of date, but never what was
// filled last.
func TestNoInvalidationIsMissedWhicheverLedgersAreMerged(t *testing.T) {
	for seed := range uint64(40) {
		rng := rand.New(rand.NewPCG(seed, 1))
		t.Log("seed", seed)
		ledgers, values := make([]*Ledger, 4), make([][]tagged, 4)
		for i := range ledgers {
			ledgers[i] = &Ledger{places: 1 << rng.IntN(8)}
		}
		tags := make([]value.Tag, 60)
		for i := range tags {
			tags[i] = value.Tag(rng.Uint32()).In(rng.Uint32N(3) << 29)
		}
		for step := range 500 {
			at, from := rng.IntN(4), rng.IntN(4)
			l := ledgers[at]
			switch n := rng.IntN(100); {
			case n < 60:
				v := tagged{tags: []value.Tag{tags[rng.IntN(60)], tags[rng.IntN(60)]}, born: l.Next()}
				if !v.current(l) {
					t.Fatalf("step %d: a value is out of date as soon as it is filled", step)
				}
				values[at] = append(values[at], v)
			case n < 90:
				tag := tags[rng.IntN(60)]
				l.Invalidate(tag, l.Next())
				for i := range values[at] {
					v := &values[at][i]
					v.dead = v.dead || slices.Contains(v.tags, tag)
				}
			case at != from:
				if n < 95 { // it begins anew with what it is given
					l.reset()
					values[at] = nil
				}
				if err := l.Read(ledgers[from].Append(nil), false); err != nil {
					t.Fatal(err)
				}
				values[at] = append(values[at], values[from]...)
			}
			for _, v := range values[at] {
				if v.dead && v.current(l) {
					t.Fatalf("step %d: of %d places, one of the tags %x was invalidated after %d, and it is not known", step, l.places, v.tags, v.born)
				}
			}
		}
	}
}

func TestANamespaceCannotInvalidateTheTagsOfAnother(t *testing.T) {
	l := &Ledger{places: 4}
	for i := range 100 {
		l.Invalidate(TagHash(namespace.Qualify("shop", []byte{byte(i)})), l.Next())
	}
	restored := &Ledger{places: 8}
	if err := restored.Read(l.clone().Append(nil), false); err != nil {
		t.Fatal(err)
	}

	for space, invalidated := range map[string]bool{"shop": true, "blog": false, "": false} {
		tag := TagHash(namespace.Qualify(space, []byte("t")))
		if got := restored.Since(tag) > 0; got != invalidated {
			t.Errorf("namespace %q: invalidated = %t", space, got)
		}
		if uint32(tag) != uint32(TagHash([]byte("t"))) {
			t.Errorf("namespace %q changes the hash that near caches compare", space)
		}
	}
}
