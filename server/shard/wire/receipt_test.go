package wire

import (
	"bytes"
	"encoding/hex"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cachedserver/cached/protocol/pack"
)

func TestReceiptsBehaveLikeSets(t *testing.T) {
	for seed := range uint64(200) {
		rng, want := rand.New(rand.NewPCG(seed, 0)), map[uint64]bool{}
		var union Receipt
		for range 4 {
			all := Span{1 + rng.Uint64N(40), rng.Uint64N(60)}
			var open []uint64
			for seq := all.Last; seq >= all.First; seq-- {
				if rng.IntN(3) == 0 {
					open = append(open, seq)
				} else {
					want[seq] = true
				}
			}
			union = union.Union(ReadReceipt(&pack.Reader{Rest: ReceiptExcept(all, open).Append(nil)}))
		}
		for seq := range uint64(62) {
			if union.Covers(seq) != want[seq] {
				t.Fatalf("seed %d: %v is wrong about %d", seed, union, seq)
			}
		}
	}
}

func TestReceiptsAndSharedAnswersKeepTheirEncoding(t *testing.T) {
	if got := hex.EncodeToString(Receipt{{1, 3}, {7, 7}}.Append(nil)); got != "0201020400" {
		t.Errorf("the receipt is %s", got)
	}
	var a Answers
	long := bytes.Repeat([]byte{0xff}, ShortAnswer+1)
	a.AddShared(1, 2, long)
	a.AddShared(3, 4, bytes.Clone(long))
	got := hex.EncodeToString(bytes.Replace(a.Append(nil), long, []byte{0xff}, 1))
	if want := "02" + "0100000000000000028108ff" + "03000000000000008480808080808080040100"; got != want {
		t.Errorf("the answers are %s, want %s", got, want)
	}
}

func FuzzReceiptsAndAnswers(f *testing.F) {
	var a Answers
	for seq := range uint64(3) {
		a.AddShared(1, seq, make([]byte, ShortAnswer+1))
	}
	f.Add(a.Append(nil))
	f.Add(Receipt{{1, 3}, {1 << 62, 1<<62 + 9}}.Append(nil))
	f.Fuzz(func(t *testing.T, data []byte) {
		SkipAnswers(&pack.Reader{Rest: data})
		r := ReadReceipt(&pack.Reader{Rest: data})
		if again := ReadReceipt(&pack.Reader{Rest: r.Append(nil)}); !slices.Equal(r, again) {
			t.Errorf("%v becomes %v", r, again)
		}
	})
}
