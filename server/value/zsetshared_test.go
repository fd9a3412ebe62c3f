package value

import (
	"fmt"
	"testing"
)

const sharedMembers, sharedLength = 3000, 1200

func job(i int) []byte { return fmt.Appendf(nil, "%0*d", sharedLength, i) }

func scheduledJobs(yield func([]byte, float64) bool) {
	for i := 0; i < sharedMembers && yield(job(i), float64(i/7)); i++ {
	}
}

func TestLongMembersAreStoredOnce(t *testing.T) {
	lim := &Limits{Entries: 128, Bytes: 64}
	filled := func(lim *Limits) *item {
		it := newItem()
		z := NewZSet(it, lim)
		z.Fill(scheduledJobs)
		return it
	}
	want := replicatedState(filled(lim))
	for name, build := range map[string]func() *item{
		"bulk":            func() *item { return filled(lim) },
		"packed at first": func() *item { return filled(&Limits{Entries: 2000, Bytes: sharedLength}) },
		"rescheduled": func() *item {
			it := newItem()
			z := NewZSet(it, lim)
			for _, factor := range []float64{-3, 1} {
				for m, score := range scheduledJobs {
					z.Set(m, factor*score)
				}
			}
			return it
		},
		"copied": func() *item {
			from, it := filled(lim), newItem()
			it.mem.next = 1 << 20
			becomeChunked(it, 2)
			Copy(it.payload, it.mem, from.payload, from.mem)
			it.Charge(from.charged)
			return it
		},
		"patched": func() *item {
			from, it := filled(lim), newItem()
			becomeChunked(it, 2)
			patch, _ := AppendElements(nil, from, 0, 1<<30)
			original := Original(from)
			if got, twice := Charged(original), int64(sharedMembers*(2*sharedLength+zsetElement)); got < twice || got > twice+twice/20 {
				t.Errorf("release 0.8.0 would charge %d bytes and later subtract %d", got, twice)
			}
			if !ApplyPatch(it, patch) || !FinishPatch(it, original) {
				t.Fatal("the patch was refused")
			}
			return it
		},
	} {
		it, stored := build(), 0
		for _, chunk := range it.mem.m {
			stored += len(chunk)
		}
		if int64(stored) > it.charged || it.charged > sharedMembers*(sharedLength+64) {
			t.Errorf("%s: %d bytes are stored and %d are charged", name, stored, it.charged)
		}
		if replicatedState(it) != want {
			t.Errorf("%s: the elements differ", name)
		}
		z := OpenZSet(it, lim)
		for m := range scheduledJobs {
			if !z.Remove(m) {
				t.Fatalf("%s: a member is missing", name)
			}
		}
		if len(it.mem.m) != 0 || it.charged != 0 {
			t.Errorf("%s: %d chunks and %d charged bytes remain", name, len(it.mem.m), it.charged)
		}
	}
}

func TestAPatchReschedulesAndRemovesLongMembers(t *testing.T) {
	lim, old, changed := &Limits{}, newItem(), newItem()
	was, is := NewZSet(old, lim), NewZSet(changed, lim)
	was.Fill(scheduledJobs)
	is.Fill(scheduledJobs)
	for i := 0; i < sharedMembers; i += 10 {
		is.Set(job(i), -1)
		is.Remove(job(i + 1))
		is.Set(job(-i-1), 5)
		is.Set(fmt.Append(nil, "short", i), 5)
	}
	patch, ok := AppendChanges(nil, old, changed, func(uint32) bool { return true }, 1<<30)
	if !ok || !ApplyPatch(old, patch) || !FinishPatch(old, changed.payload) || replicatedState(old) != replicatedState(changed) {
		t.Error("the patched set differs from the changed one")
	}
	if old.charged != changed.charged {
		t.Errorf("%d bytes are charged, want %d", old.charged, changed.charged)
	}
	if old.FreeChunks(old.payload); len(old.mem.m) != 0 {
		t.Errorf("%d chunks remain", len(old.mem.m))
	}
}
