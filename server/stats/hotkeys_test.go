package stats

import (
	"fmt"
	"math/rand/v2"
	"testing"
)

func TestHotKeysAreFoundAmongMany(t *testing.T) {
	var h HotKeys
	rng := rand.New(rand.NewPCG(1, 2))
	zipf := rand.NewZipf(rng, 1.2, 1, 1_000_000)
	now := int64(1_000_000)
	const uses = 200_000
	for i := range uses {
		h.Note(fmt.Append(nil, "k", zipf.Uint64()), 0, i%4 == 0, HotSample, now+int64(i)/20)
	}
	now += uses / 20
	top := h.Top(10, now)
	if len(top) != 10 {
		t.Fatalf("%d keys", len(top))
	}
	for i, k := range top[:5] {
		if k.Name != fmt.Sprint("k", i) {
			t.Errorf("place %d: %s", i, k.Name)
		}
		if k.Writes < 0.2 || k.Writes > 0.3 {
			t.Errorf("%s: %.2f of its uses write", k.Name, k.Writes)
		}
	}
	// 20,000 samples a second; k0 has some 18 % of a Zipf of 1.2.
	if k := top[0]; k.PerSec < 0.1*20_000*HotSample || k.PerSec > 0.4*20_000*HotSample || k.Error > k.PerSec/10 {
		t.Errorf("k0: %.0f a second, error %.0f", k.PerSec, k.Error)
	}
	for i := range 20_000 { // another becomes hot
		h.Note([]byte("new"), 0, false, HotSample, now+int64(i)*6)
	}
	if top := h.Top(1, now+120_000); top[0].Name != "new" {
		t.Errorf("two minutes later: %s", top[0].Name)
	}
	h.Reset()
	if top := h.Top(1, now); len(top) != 0 {
		t.Errorf("after Reset: %v", top)
	}
}

func TestHotKeysShowANewRateWithinTenSeconds(t *testing.T) {
	for _, before := range []int64{0, 1, 1000} { // reads per second
		var h HotKeys
		now := int64(1_000_000)
		read := func(perSecond, seconds int64) {
			for i := range perSecond * seconds {
				h.Note([]byte("k"), 0, false, 1, now+i*1000/perSecond)
			}
			now += seconds * 1000
		}
		h.Note([]byte("other"), 0, false, 1, now)
		read(before, 120)
		for _, seconds := range []int64{10, 60} {
			read(300, seconds)
			if got := h.Top(1, now)[0].PerSec; got < 270 || got > 330 {
				t.Errorf("%d s after a change from %d to 300 reads per second: %.0f", seconds, before, got)
			}
		}
	}
}

func TestHotKeysRankAWarmKeyAboveChanceSamples(t *testing.T) {
	const perSecond, warm, every = 5000, 25, 40 // every is HotRate's choice for this load
	var h HotKeys
	rng := rand.New(rand.NewPCG(1, 2))
	now, missed := int64(1_000_000), 0
	for second := range 180 {
		for range perSecond / every {
			key := fmt.Append(nil, "cold", rng.IntN(1_000_000))
			if rng.IntN(perSecond) < warm {
				key = []byte("warm")
			}
			now += 1000 * every / perSecond
			h.Note(key, 0, false, every, now)
		}
		if k := h.Top(1, now)[0]; second >= 60 && (k.Name != "warm" || k.PerSec < warm/2 || k.PerSec > 2*warm) {
			missed++
		}
	}
	if missed > 0 {
		t.Errorf("%d of 120 reports lack the hottest key, or are wrong by a factor of two", missed)
	}
}

func TestHotKeysAreBounded(t *testing.T) {
	var h HotKeys
	for i := range 100_000 {
		h.Note(fmt.Append(nil, "k", i), 0, false, 1, 1000)
	}
	h.Note(make([]byte, hotNameMax+1), 0, false, 1, 1000)
	if len(h.heap) != hotCounters || len(h.by) != hotCounters {
		t.Errorf("%d keys, %d names", len(h.heap), len(h.by))
	}
	for i, k := range h.heap {
		if k.at != i || i > 0 && k.count < h.heap[(i-1)/2].count {
			t.Fatalf("the heap is out of order at %d", i)
		}
	}
}

// TestFewUsesAreAllShown, and of many a bounded number, whatever came before.
func TestFewUsesAreAllShown(t *testing.T) {
	var r HotRate
	now := int64(1_000_000)
	load := func(perSecond, seconds int) (shown int, stood float64) {
		left := 0
		for i := range perSecond * seconds {
			if left--; left >= 0 {
				continue
			}
			stood += float64(r.Every())
			shown++
			r.Note(now + int64(i)*1000/int64(perSecond))
			left = int(r.Every()) - 1
		}
		now += int64(seconds) * 1000
		return shown, stood
	}
	if shown, _ := load(300, 10); shown != 3000 {
		t.Errorf("%d of 3,000 uses are shown", shown)
	}
	if shown, stood := load(2500, 20); shown > 6000 || stood < 49_000 || stood > 51_000 {
		t.Errorf("of 50,000 uses %d are shown, which stand for %.0f", shown, stood)
	}
	if shown, stood := load(1_000_000, 10); shown > 50_000 || stood < 9_900_000 || stood > 10_100_000 {
		t.Errorf("of 10,000,000 uses %d are shown, which stand for %.0f", shown, stood)
	}
	load(300, 3)
	if shown, _ := load(300, 10); shown != 3000 {
		t.Errorf("after a busy time %d of 3,000 uses are shown", shown)
	}
}

func BenchmarkHotKeys(b *testing.B) {
	var h HotKeys
	keys := make([][]byte, 1<<16)
	for i := range keys {
		keys[i] = fmt.Append(nil, "key:", i)
	}
	for i := 0; b.Loop(); i++ {
		h.Note(keys[i*7919&(1<<16-1)], 0, false, 1, int64(i/1000))
	}
}
