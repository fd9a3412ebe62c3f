package command

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// Keys and elements are fetched ahead 16 at a time, where there are enough of them. The lengths here end
// before, at and behind such a group.
func TestCommandsOfManyArgumentsMissNone(t *testing.T) {
	r, prefix := newRig(t), strings.Repeat("n", 450) // 9 MB in each collection
	names := func(from, n int, before, behind []string) (words []string) {
		for i := from; i < from+n; i++ {
			words = slices.Concat(words, before, []string{prefix + strconv.Itoa(i)}, behind)
		}
		return words
	}
	counts := func(want int, head []string, words []string) {
		t.Helper()
		if got := string(r.raw(toArgs(slices.Concat(head, words)...))); got != fmt.Sprintf(":%d\r\n", want) {
			t.Fatalf("%v and %d words: %q, want %d", head, len(words), got, want)
		}
	}
	one := []string{"1"}
	add := func(from, n int) {
		t.Helper()
		r.raw(toArgs(append([]string{"MSET"}, names(from, n, nil, one)...)...))
		counts(n, []string{"HSET", "hash"}, names(from, n, nil, one))
		counts(n, []string{"SADD", "set"}, names(from, n, nil, nil))
		counts(n, []string{"ZADD", "zset", "NX"}, names(from, n, one, nil))
	}
	const filled = 20_000
	for from := 0; from < filled; from += 100 {
		add(from, 100)
	}
	for n := 1; n <= 36; n++ {
		add(filled, n)
		for _, head := range [][]string{{"EXISTS"}, {"TOUCH"}, {"DEL"}, {"HDEL", "hash"}, {"SREM", "set"}, {"ZREM", "zset"}} {
			counts(n, head, names(filled, n+1, nil, nil))
		}
	}
}
