package codec

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/pierrec/lz4/v4"
)

func roundTrip(t *testing.T, e *Encoder, value []byte, effort Effort) (compressed int) {
	t.Helper()
	block, got := e.Append(nil, value, effort), make([]byte, len(value))
	if _, err := lz4.UncompressBlockWithDict(block, got, e.dictionary); err != nil || !bytes.Equal(got, value) {
		t.Fatalf("the LZ4 library does not decode a value of %d bytes: %v", len(value), err)
	}
	got = AppendDecoded([]byte("prefix"), slices.Clip(block), slices.Clip(e.dictionary), len(value))
	if string(got) != "prefix"+string(value) {
		t.Fatalf("a value of %d bytes changed, with a dictionary of %d bytes", len(value), len(e.dictionary))
	}
	return len(block)
}

func randomBytes(r *rand.Rand, n, alphabet int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(r.IntN(alphabet))
	}
	return b
}

// excerpts returns n bytes that consist of random parts of source.
func excerpts(r *rand.Rand, source []byte, n int) (b []byte) {
	for len(b) < n {
		part := source[r.IntN(len(source)):]
		b = append(b, part[:min(len(part), 1<<r.IntN(10))]...)
	}
	return b[:n]
}

func TestValuesRoundTrip(t *testing.T) {
	r, e := rand.New(rand.NewPCG(1, 2)), new(Encoder)
	for _, alphabet := range []int{1, 3, 256} {
		source := randomBytes(r, window+4096, alphabet)
		for _, size := range []int{0, 3, 1000, window} {
			e.SetDictionary(source[:size])
			for n := 1; n < 300; n++ {
				roundTrip(t, e, excerpts(r, source, n), Thorough)
			}
			roundTrip(t, e, excerpts(r, source, 2*window+100), Fast)
			roundTrip(t, e, source, Fast) // matches the largest dictionary just outside the window
		}
	}
}

func TestOverlappingMatchesRoundTrip(t *testing.T) {
	r, e := rand.New(rand.NewPCG(1, 2)), new(Encoder)
	for period := 1; period <= 2*strideLen+1; period++ {
		pattern := randomBytes(r, period, 256)
		for _, dictionary := range [][]byte{nil, pattern} { // a match may start in the dictionary and end in the value
			e.SetDictionary(dictionary)
			for n := 1; n < 600; n += 1 + n/40 {
				roundTrip(t, e, bytes.Repeat(pattern, n)[:n], Fast)
			}
		}
	}
}

func FuzzRoundTrip(f *testing.F) {
	f.Add([]byte("a dictionary of words"), []byte("of words of words of a dictionary, and more"))
	f.Fuzz(func(t *testing.T, dictionary, value []byte) {
		e := new(Encoder)
		e.SetDictionary(dictionary[:min(len(dictionary), window)])
		roundTrip(t, e, append(value, 0), Fast)
	})
}

func TestTrainerReplacesTheDictionaryOnlyIfThatHelps(t *testing.T) {
	r, e, trainer := rand.New(rand.NewPCG(1, 2)), new(Encoder), Trainer{SampleSize: 64 << 10}
	feed := func(next func() []byte) (trained, lastSizes int) {
		for i := range 1500 {
			value := next()
			n := roundTrip(t, e, value, Fast)
			if trainer.Observe(e, value, n) != nil {
				trained++
			}
			if i >= 1400 {
				lastSizes += n
			}
		}
		return trained, lastSizes
	}
	if trained, _ := feed(func() []byte { return randomBytes(r, 400, 256) }); trained != 0 {
		t.Errorf("random values produced %d dictionaries", trained)
	}
	for phase := range 2 {
		source := randomBytes(r, 3000, 256)
		if trained, size := feed(func() []byte { return excerpts(r, source, 800) }); trained == 0 || size > 100*800/4 {
			t.Errorf("phase %d: %d dictionaries; 100 values of 800 bytes take %d bytes", phase, trained, size)
		}
	}
}
