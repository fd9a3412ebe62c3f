package value

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"strconv"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
)

func newBloom(o BloomOptions) (*item, Bloom) {
	it := newItem()
	it.payload, it.enc = make([]byte, EmptyBloom), BloomPacked
	return it, NewBloom(it, o)
}

// TestBloomKeepsItsRate adds items, many more than the first layer takes, and looks for others.
func TestBloomKeepsItsRate(t *testing.T) {
	seed := suite.Seed(t)
	for _, c := range []struct {
		BloomOptions
		items int
	}{
		{BloomOptions{Rate: 0.01, Capacity: 100, Expansion: 2}, 100},
		{BloomOptions{Rate: 0.01, Capacity: 100, Expansion: 2}, 12_000},
		{BloomOptions{Rate: 0.01, Capacity: 100, Expansion: 1}, 2_500},
		{BloomOptions{Rate: 0.2, Capacity: 10, Expansion: 3}, 5_000},
		{BloomOptions{Rate: 0.001, Capacity: 20_000, Expansion: 1, Fixed: true}, 20_000},
		{BloomOptions{Rate: 0.0001, Capacity: 1000, Expansion: 4}, 10_000},
	} {
		it, b := newBloom(c.BloomOptions)
		name := func(kind string, i int) []byte { return fmt.Appendf(nil, "%s:%d:%d", kind, seed, i) }
		unseen := 0
		for i := range c.items {
			b = OpenBloom(it)
			added, err := b.Add(name("in", i))
			if err != nil {
				t.Fatalf("%+v: item %d: %v", c, i, err)
			}
			if !added {
				unseen++
			}
		}
		b = OpenBloom(it)
		for i := range c.items {
			if !b.Has(name("in", i)) {
				t.Fatalf("%+v: item %d is not there", c, i)
			}
		}
		const others = 20_000
		wrong := 0
		for i := range others {
			if b.Has(name("out", i)) {
				wrong++
			}
		}
		// Five deviations: one run in three million has more by chance.
		if most := c.Rate*others + 5*math.Sqrt(c.Rate*others); float64(wrong) > most {
			t.Errorf("%+v: %d of %d others seem to be there, at most %.0f may", c, wrong, others, most)
		}
		if most := c.Rate*float64(c.items) + 5*math.Sqrt(c.Rate*float64(c.items)); float64(unseen) > most {
			t.Errorf("%+v: %d of %d items seemed to be there before", c, unseen, c.items)
		}
		if info := b.Info(); int(info.Items)+unseen != c.items || info.Capacity < info.Items {
			t.Errorf("%+v: %+v, %d were taken for others", c, info, unseen)
		}
	}
}

// TestBloomLayersKeepTheirRate computes what a full layer gets wrong: the mean over how many items a
// block may have.
func TestBloomLayersKeepTheirRate(t *testing.T) {
	for _, rate := range []float64{0.5, 0.25, 0.2, 0.1, 0.05, 0.03, 0.01, 0.001, 1e-4, 1e-6, 1e-9, 1e-12} {
		for _, capacity := range []uint32{1, 3, 10, 100, 1000, 3000, 10_000, 1_000_000, MaxBloomCapacity} {
			l := newBloomLayer(capacity, bloomRate(rate), 0, true)
			size := float64(l.bytes * 8)
			each := float64(capacity) / float64(l.blocks)
			from, to := 0.0, each
			if l.blocks > 1 {
				from, to = max(0, each-12*math.Sqrt(each)), each+12*math.Sqrt(each)
			} else {
				from = to
			}
			sum, weight := 0.0, 0.0
			for n := math.Floor(from); n <= to; n++ {
				lg, _ := math.Lgamma(n + 1)
				w := math.Exp(n*math.Log(each) - each - lg)
				sum += w * math.Pow(1-math.Pow(1-1/size, float64(l.probes)*n), float64(l.probes))
				weight += w
			}
			if got := sum / weight; got > rate {
				t.Errorf("capacity %d: rate %g, promised is %g (%+v)", capacity, got, rate, l)
			}
		}
	}
}

func TestBloomRateIsALogarithm(t *testing.T) {
	for _, rate := range []float64{0.24, 0.125, 0.1, 0.01, 0.001, 1e-9, 1e-19} {
		exact := -math.Log2(rate) * 256
		if got := float64(bloomRate(rate)); got < exact || got > exact+2 {
			t.Errorf("%g: %g, want %g", rate, got, exact)
		}
	}
	for rate, want := range map[float64]uint16{0.9999: bloomRateLeast, 0.5: bloomRateLeast, 1e-300: bloomRateMost, math.SmallestNonzeroFloat64: bloomRateMost} {
		if got := bloomRate(rate); got != want {
			t.Errorf("%g: %d, want %d", rate, got, want)
		}
	}
}

// TestBloomIsLoadedFromItsParts: whatever its form, and again it is the same bytes.
func TestBloomIsLoadedFromItsParts(t *testing.T) {
	for _, items := range []int{0, 50, 500, 5_000} {
		it, b := newBloom(BloomOptions{Rate: 0.01, Capacity: 100, Expansion: 2})
		for i := range items {
			b.Add(strconv.AppendInt(nil, int64(i), 10))
		}
		copied := newItem()
		copied.payload, copied.enc = make([]byte, EmptyBloom), BloomPacked
		var c Bloom
		parts := 0
		b.Parts(0, func(number uint32, part []byte) bool {
			var err error
			if parts++; number == 0 {
				c, err = LoadBloom(copied, part)
			} else {
				err = c.SetBlock(number, part)
			}
			if err != nil {
				t.Fatalf("%d items: part %d: %v", items, number, err)
			}
			return true
		})
		if it.enc != copied.enc || it.charged != copied.charged || it.enc == BloomPacked && !bytes.Equal(it.payload, copied.payload) {
			t.Errorf("%d items: form %d, charged %d, loaded %d, %d", items, it.enc, it.charged, copied.enc, copied.charged)
		}
		for i := range items {
			if !c.Has(strconv.AppendInt(nil, int64(i), 10)) {
				t.Fatalf("%d items: %d is not there when loaded", items, i)
			}
		}
		if b.Info() != c.Info() {
			t.Errorf("%d items: %+v, loaded %+v", items, b.Info(), c.Info())
		}
	}
}

func TestBloomRefusesWhatItNeverGave(t *testing.T) {
	_, b := newBloom(BloomOptions{Rate: 0.01, Capacity: 100, Expansion: 2})
	good := append([]byte(nil), b.head...)
	for i := range good {
		for _, x := range []byte{1, 0x80} {
			bad := append([]byte(nil), good...)
			bad[i] ^= x
			it := newItem()
			it.payload, it.enc = make([]byte, EmptyBloom), BloomPacked
			if c, err := LoadBloom(it, bad); err == nil && c.Info() == b.Info() && c.head.rate() == b.head.rate() {
				t.Errorf("byte %d with %#x changed is taken", i, x)
			}
		}
	}
	for n := range good {
		if _, err := LoadBloom(nil, good[:n]); !errors.Is(err, ErrBloomFormat) {
			t.Errorf("%d bytes are taken", n)
		}
	}
	if err := b.SetBlock(2, nil); !errors.Is(err, ErrBloomFormat) {
		t.Error("a block that is none is taken")
	}
	if err := b.SetBlock(1, make([]byte, 3)); !errors.Is(err, ErrBloomFormat) {
		t.Error("a block of another length is taken")
	}
}

// A filter takes room as items come.
func TestLargeBloomIsSmallAtFirst(t *testing.T) {
	it, b := newBloom(BloomOptions{Rate: 1e-9, Capacity: MaxBloomCapacity, Expansion: 1})
	b.Add([]byte("a"))
	if it.charged > 5000 || !b.Has([]byte("a")) || b.Has([]byte("b")) {
		t.Errorf("charged %d", it.charged)
	}
}

func TestFullBloomRefuses(t *testing.T) {
	_, b := newBloom(BloomOptions{Rate: 1e-6, Capacity: 2, Expansion: 1, Fixed: true})
	for _, x := range []struct {
		item  string
		added bool
		err   error
	}{{"a", true, nil}, {"a", false, nil}, {"b", true, nil}, {"c", false, ErrBloomFull}, {"a", false, nil}} {
		if added, err := b.Add([]byte(x.item)); added != x.added || !errors.Is(err, x.err) {
			t.Errorf("%s: %v %v", x.item, added, err)
		}
	}
}

func BenchmarkBloomHas(b *testing.B) {
	for _, capacity := range []uint32{100, 1_000_000} {
		b.Run(fmt.Sprint(capacity), func(b *testing.B) {
			_, f := newBloom(BloomOptions{Rate: 0.01, Capacity: capacity, Expansion: 2})
			var item []byte
			for i := range int(capacity) {
				f.Add(strconv.AppendInt(item[:0], int64(i), 10))
			}
			i := int64(0)
			for b.Loop() {
				i++
				f.Has(strconv.AppendInt(item[:0], i%int64(capacity), 10))
			}
		})
	}
}
