package command

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
)

// leaseContent is all that a node holds and that has not expired, in order, with what is
// hidden.
func leaseContent(t *testing.T, r *rig) string {
	t.Helper()
	sn, err := r.ks.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	defer sn.Close()
	var lines []string
	for {
		rec, err := sn.Next()
		if err != nil {
			t.Fatal(err)
		}
		if rec == nil {
			break
		}
		if rec.ExpireAt != 0 && rec.ExpireAt <= r.call.Now {
			continue // it goes at one node's leisure
		}
		_, dead := rec.Leased()
		lines = append(lines, fmt.Sprintf("%s %v %d %d %x", rec.Key, dead, rec.Kind, rec.ExpireAt, rec.Payload()))
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

// leaseWords draws a command of the family, or one that meets it.
func leaseWords(rng *rand.Rand, tokens []string) []string {
	key := fmt.Sprint("k", rng.IntN(4))
	token := tokens[rng.IntN(len(tokens))]
	all := [][]string{
		{"LEASE", key, "FOR", fmt.Sprint(1 + rng.IntN(200))}, {"LEASE", key}, {"MLEASE", "50", key, "k1", "k2"},
		{"LEASEFILL", key, token, "VALUE", fmt.Sprint(rng.IntN(1000)), "PX", "100", "JITTER", "50", "STALE", "50", "IFERROR", "100", "EARLY", "20", "TAGS", "1", fmt.Sprint("t", rng.IntN(3))},
		{"LEASEFILL", key, token, "NEGATIVE", "PX", "50"}, {"LEASEFILL", key, "*", "VALUE", "w", "TAGS", "1", "t1"},
		{"LEASEGIVEUP", key, token}, {"LEASEEXTEND", key, token, "100"}, {"LEASEHOLD", "20", key, "k3"},
		{"INVALIDATE", key, "k0"}, {"INVALIDATETAG", fmt.Sprint("t", rng.IntN(3))}, {"DEL", key}, {"SET", key, "s"},
		{"APPEND", key, "x"}, {"EXPIRE", key, "1"}, {"PERSIST", key}, {"RENAME", key, "k2"}, {"COPY", key, "k3", "REPLACE"},
		{"PREFIX", "SET", "k", "TTL", "70"}, {"PREFIX", "DEL", "k"},
	}
	return all[rng.IntN(len(all))]
}

// TestLeasesAreTheSameOnAllReplicas runs random histories on two nodes, and their
// effects, as a log keeps them, on a third.
func TestLeasesAreTheSameOnAllReplicas(t *testing.T) {
	seed := suite.Seed(t)
	rng := rand.New(rand.NewPCG(seed, 1))
	a, b, log := newRig(t), newRig(t), newRig(t)
	a.call.Kept = true
	tokens := []string{"0-0"}
	for step := range 3000 {
		if rng.IntN(3) == 0 {
			a.call.Now += rng.Int64N(60)
		}
		words := leaseWords(rng, tokens)
		a.call.Rand, a.call.Instead = NewRand(uint64(step)), nil
		b.call.Now, b.call.Rand = a.call.Now, NewRand(uint64(step))
		got, same := a.do(words...), b.do(words...)
		if got != same {
			t.Fatalf("%q: %s on one, %s on the other", words, got, same)
		}
		if i := strings.Index(got, "0-"); i > 0 && words[0] == "LEASE" {
			tokens = append(tokens[max(len(tokens)-8, 0):], strings.Trim(strings.Fields(got[i:])[0], `"`))
		}
		log.replay(t, a, words, uint64(step))
		if step%50 == 0 {
			want := leaseContent(t, a)
			if got := leaseContent(t, b); got != want {
				t.Fatalf("step %d, %q: one holds\n%s\nthe other\n%s", step, words, want, got)
			}
			log.call.Now = a.call.Now
			if got := leaseContent(t, log); got != want {
				t.Fatalf("step %d, %q: it holds\n%s\nits log gives\n%s", step, words, want, got)
			}
		}
	}
}

// TestABriefHitIsTheSameWithFurtherOptions compares replyBriefHit with the general way, which
// any further option takes.
func TestABriefHitIsTheSameWithFurtherOptions(t *testing.T) {
	rng := rand.New(rand.NewPCG(suite.Seed(t), 2))
	short, long := newRig(t), newRig(t)
	tokens, hits := []string{"0-0"}, 0
	for step := range uint64(5000) {
		short.call.Now += rng.Int64N(12)
		long.call.Now = short.call.Now
		short.call.Rand, long.call.Rand = NewRand(step), NewRand(step)
		key, words := fmt.Sprint("k", rng.IntN(4)), leaseWords(rng, tokens)
		if rng.IntN(4) == 0 {
			words = []string{"LEASEFILL", key, "*", "VALUE", "v", "PX", "60", "STALE", "30", "TAGS", "1", "t2"}
		}
		short.do(words...)
		long.do(words...)
		got, want := short.do("LEASE", key, "BRIEF"), long.do("LEASE", key, "FOR", "5000", "BRIEF")
		if got != want {
			t.Fatalf("step %d: %s, want %s", step, got, want)
		}
		if i := strings.Index(got, "0-"); i > 0 {
			tokens = append(tokens[max(len(tokens)-8, 0):], strings.Trim(strings.Fields(got[i:])[0], `"`))
		}
		hits += oneIf(strings.HasPrefix(got, `"v`))
	}
	if got, want := short.ks.Stats(), long.ks.Stats(); got.Hits != want.Hits || got.Misses != want.Misses || hits < 500 {
		t.Errorf("%d hits and %d misses, want %d and %d; %d brief hits", got.Hits, got.Misses, want.Hits, want.Misses, hits)
	}
	if got, want := leaseContent(t, short), leaseContent(t, long); got != want {
		t.Errorf("it holds\n%s\nwant\n%s", got, want)
	}
}

// replay runs what a log keeps of the last call of another node.
func (r *rig) replay(t *testing.T, from *rig, words []string, seed uint64) {
	voids := from.call.DB.RemovedHidden()
	from.call.DB.EachRemovedHidden(func(int, []byte) {})
	if from.call.Changes == 0 && !voids {
		return
	}
	r.call.Now, r.call.Rand = from.call.Now, NewRand(seed)
	args := from.call.Instead
	if args == nil {
		args = toArgs(words...)
	}
	copied := make([][]byte, len(args))
	for i := range args {
		copied[i] = slices.Clone(args[i])
	}
	r.raw(copied)
	r.call.DB.EachRemovedHidden(func(int, []byte) {})
}
