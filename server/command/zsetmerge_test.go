package command

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

func TestMergingMatchesLookups(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, size := range []int{10, 150, 600} {
		r := newRig(t)
		for range size {
			r.line(fmt.Sprintf("ZADD a %g m%d", random.NormFloat64(), random.IntN(size)))
			r.line(fmt.Sprintf("ZADD b inf m%d 0.1 m%d", random.IntN(size), random.IntN(2*size)))
			r.line(fmt.Sprintf("SADD c m%d", random.IntN(size)))
		}
		// Operands that do not affect the result take the second query above maxMerged.
		for _, pair := range [][2]string{
			{"ZUNION 3 a b c WEIGHTS 3 0 0.7", "ZUNION 5 a b c x x WEIGHTS 3 0 0.7 1 1"},
			{"ZINTER 3 a b c AGGREGATE MIN", "ZINTER 5 a b c c c AGGREGATE MIN"},
			{"ZDIFF 3 b a c", "ZDIFF 5 b a c x x"},
		} {
			want := r.line(pair[1] + " WITHSCORES")
			r.line(strings.Replace(pair[0], " ", "STORE dst ", 1))
			for _, query := range []string{pair[0], "ZRANGE dst 0 -1"} {
				if got := r.line(query + " WITHSCORES"); got != want {
					t.Errorf("%d members, %s: got %.200s, want %.200s", size, query, got, want)
				}
			}
		}
	}
}
