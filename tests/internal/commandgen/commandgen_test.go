package commandgen

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func newGenerator(unusual float64) *Generator {
	return &Generator{Rand: rand.New(rand.NewPCG(1, 2)), Key: func(string) string { return "k" }, Unusual: unusual}
}

func TestCallsAreRepeatableAndHaveValidArity(t *testing.T) {
	first, second := newGenerator(0), newGenerator(0)
	for _, cmd := range Commands() {
		for range 20 {
			call := first.Call(cmd)
			if again := second.Call(cmd); !slices.Equal(call, again) {
				t.Fatalf("the same seed produced %q and %q", call, again)
			}
			if !cmd.Accepts(len(call)) && cmd.Group != "geo" { // the syntax of GEOSEARCH allows less than its arity
				t.Fatalf("%q has a wrong number of arguments", call)
			}
		}
	}
}

func TestOptionOrderVaries(t *testing.T) {
	g := newGenerator(0.3)
	var calls strings.Builder
	for range 1000 {
		calls.WriteString(strings.Join(g.Call(Table().Find("hsetex")), " ") + "\n")
	}
	for _, want := range []string{"FNX KEEPTTL FIELDS", "KEEPTTL FNX FIELDS", "FNX\n"} {
		if !strings.Contains(calls.String(), want) {
			t.Errorf("no call contains %q", want)
		}
	}
}

func TestShrinkKeepsOnlyNecessarySteps(t *testing.T) {
	got := Shrink([]int{1, 2, 3, 4, 5, 6, 7}, func(s []int) bool { return slices.Contains(s, 2) && slices.Contains(s, 7) })
	if !slices.Equal(got, []int{2, 7}) {
		t.Errorf("got %v, want [2 7]", got)
	}
}
