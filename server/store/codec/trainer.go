package codec

import "encoding/binary"

// SampleBytes is the sample size that yields a dictionary of the largest useful size.
const SampleBytes = sampleRatio * window

const (
	sampleRatio  = 8       // bytes of sample for each byte of dictionary
	maxExcerpt   = 4 << 10 // of one value
	holdOutEvery = 8       // every eighth value tests the dictionary instead of training it
	minGainShare = 12      // a new dictionary must make the output 1/12 smaller

	// The pause between two samples, in sample sizes of input, doubles while new dictionaries gain nothing.
	minPause, maxPause = 4, 256

	segmentLen = 128 // a dictionary consists of segments of the sample
	gramLen    = 8   // a segment is scored by the frequency of its substrings of this length
	gramBits   = 17
)

// Trainer samples the values that an Encoder compresses, and replaces the encoder's dictionary when the
// data has changed. It is not safe for concurrent use.
type Trainer struct {
	SampleSize int // at most SampleBytes

	sample    []byte
	heldOut   [][]byte
	heldBytes int
	values    int

	pause, paused int     // the length of the pause, and how much of it remains
	in, out       int     // bytes before and after compression in the current part of the pause
	expected      float64 // out/in in the first part of the pause; 0: not measured yet
}

// Bytes returns the memory that the sample takes.
func (t *Trainer) Bytes() int { return cap(t.sample) + t.heldBytes }

// Observe records that e has compressed a value to the given length. If it gives e a new dictionary,
// it returns that dictionary.
func (t *Trainer) Observe(e *Encoder, value []byte, compressed int) (dictionary []byte) {
	if t.paused > 0 {
		t.watchRatio(len(value), compressed)
		return nil
	}
	if t.collect(value); len(t.sample) < t.SampleSize {
		return nil
	}
	previous, before := e.dictionary, t.testSize(e)
	dictionary, pause := train(t.sample), minPause
	if e.SetDictionary(dictionary); t.testSize(e) >= before-before/minGainShare {
		e.SetDictionary(previous)
		dictionary, pause = nil, min(max(2*t.pause, minPause), maxPause)
	}
	*t = Trainer{SampleSize: t.SampleSize, pause: pause, paused: pause}
	return dictionary
}

// EndPause starts the next sample, unless one is being collected.
func (t *Trainer) EndPause() { t.paused = 0 }

// watchRatio advances the pause, and ends it early if the compression ratio changes by a quarter.
func (t *Trainer) watchRatio(in, out int) {
	if t.in, t.out = t.in+in, t.out+out; t.in < t.SampleSize {
		return
	}
	ratio := float64(t.out) / float64(t.in)
	t.in, t.out, t.paused = 0, 0, t.paused-1
	if t.expected == 0 {
		t.expected = ratio
	} else if max(ratio/t.expected, t.expected/ratio) > 1.25 {
		t.paused = 0
	}
}

func (t *Trainer) collect(value []byte) {
	value = value[:min(len(value), maxExcerpt, t.SampleSize/holdOutEvery)]
	if t.values++; t.values%holdOutEvery == 0 && t.heldBytes < t.SampleSize/4 {
		t.heldOut, t.heldBytes = append(t.heldOut, append([]byte(nil), value...)), t.heldBytes+len(value)
		return
	}
	if t.sample == nil {
		t.sample = make([]byte, 0, t.SampleSize)
	}
	t.sample = append(t.sample, value[:min(len(value), t.SampleSize-len(t.sample))]...)
}

// testSize returns the compressed size of the values that were held out.
func (t *Trainer) testSize(e *Encoder) (n int) {
	var block []byte
	for _, value := range t.heldOut {
		block = e.Append(block[:0], value, Fast)
		n += len(block)
	}
	return n
}

// gramCounts counts substrings by their hash.
type gramCounts [1 << gramBits]uint16

func (c *gramCounts) at(b []byte, i int) *uint16 {
	return &c[binary.LittleEndian.Uint64(b[i:])*0x9E3779B97F4A7C15>>(64-gramBits)]
}

// train takes from each part of the sample the segment with the most frequent substrings that the dictionary
// still lacks. It fills the dictionary from the end, which stays within the window of a long value the longest.
func train(sample []byte) []byte {
	const partLen = sampleRatio * segmentLen
	counts := new(gramCounts)
	for i := 0; i+gramLen <= len(sample); i++ {
		n := counts.at(sample, i)
		*n = max(*n, *n+1) // saturates
	}
	dictionary := make([]byte, len(sample)/partLen*segmentLen)
	for end := len(dictionary); end > 0; end, sample = end-segmentLen, sample[partLen:] {
		segment := counts.bestSegment(sample[:partLen])
		copy(dictionary[end-segmentLen:], segment)
		for i := 0; i+gramLen <= segmentLen; i++ {
			*counts.at(segment, i) = 0
		}
	}
	return dictionary
}

func (c *gramCounts) bestSegment(part []byte) []byte {
	const grams = segmentLen - gramLen + 1
	score, best, start := 0, 0, 0
	for i := 0; i+gramLen <= len(part); i++ {
		if score += int(*c.at(part, i)); i >= grams {
			score -= int(*c.at(part, i-grams))
		}
		if score > best {
			best, start = score, max(i+1-grams, 0)
		}
	}
	return part[start : start+segmentLen]
}
