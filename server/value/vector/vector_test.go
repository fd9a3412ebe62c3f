package vector

import (
	"bytes"
	"math/bits"
	"math/rand/v2"
	"testing"
)

func randomBytes(r *rand.ChaCha8, n int) []byte {
	b := make([]byte, n+n%7)
	r.Read(b)
	return b[n%7:] // unaligned
}

func TestVectorAndPortableLoopsMatchByteLoops(t *testing.T) {
	r := rand.NewChaCha8([32]byte{})
	for _, op := range []struct {
		name           string
		fast, portable func(dst, a, b []byte)
		want           func(a, b byte) byte
	}{
		{"And", And, andWords, func(a, b byte) byte { return a & b }},
		{"Or", Or, orWords, func(a, b byte) byte { return a | b }},
		{"Not", func(d, a, b []byte) { Not(d[:copy(d, a[:len(b)])]) }, func(d, a, b []byte) { notWords(d[:copy(d, a[:len(b)])]) }, func(a, _ byte) byte { return ^a }},
	} {
		for n := range 600 {
			fast, src := randomBytes(r, n+40), randomBytes(r, n)
			portable, want := bytes.Clone(fast), bytes.Clone(fast)
			for i, b := range src {
				want[i] = op.want(want[i], b)
			}
			left := bytes.Clone(fast)
			if n%2 == 0 {
				clear(fast[:n])
				clear(portable[:n])
				op.fast(fast, left, src)
				op.portable(portable, left, src)
			} else {
				op.fast(fast, fast, src)
				op.portable(portable, portable, src)
			}
			if !bytes.Equal(fast, want) || !bytes.Equal(portable, want) {
				t.Fatalf("%s of %d bytes: got %x and %x, want %x", op.name, n, fast, portable, want)
			}
		}
	}
}

func TestOnesCount(t *testing.T) {
	r, inputs := rand.NewChaCha8([32]byte{}), [][]byte{bytes.Repeat([]byte{0xff}, 2<<20+131)}
	for n := range 600 {
		inputs = append(inputs, randomBytes(r, n))
	}
	for _, b := range inputs {
		want := 0
		for _, x := range b {
			want += bits.OnesCount8(x)
		}
		if fast, portable := OnesCount(b), onesCountWords(b); fast != want || portable != want {
			t.Fatalf("%d bytes: got %d and %d, want %d", len(b), fast, portable, want)
		}
	}
}

func TestSixBitFields(t *testing.T) {
	r := rand.NewChaCha8([32]byte{})
	for n := 0; n < 1200; n += 8 {
		fast, packed, fields, want := randomBytes(r, n), randomBytes(r, n/4*3), make([]byte, n), make([]byte, n)
		for bit := range 6 * n {
			fields[bit/6] |= packed[bit/8] >> (bit % 8) & 1 << (bit % 6)
		}
		for i := range fast {
			fast[i] &= 63
			want[i] = max(fast[i], fields[i])
		}
		portable, repacked := bytes.Clone(fast), make([]byte, len(packed))
		MaxSixBit(fast, packed)
		maxSixBitWords(portable, packed)
		if !bytes.Equal(fast, want) || !bytes.Equal(portable, want) {
			t.Fatalf("MaxSixBit: got %x and %x, want %x", fast, portable, want)
		}
		for _, pack := range []func(packed, src []byte){PackSixBit, packSixBitWords} {
			clear(repacked)
			if pack(repacked, fields); !bytes.Equal(repacked, packed) {
				t.Fatalf("PackSixBit: got %x, want %x", repacked, packed)
			}
		}
	}
}
