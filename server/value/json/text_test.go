package json

import (
	"bytes"
	stdjson "encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/cachedserver/cached/internal/test/suite"
)

// writer makes random texts, with or without white space, in which all that can be written in several
// ways is.
type writer struct {
	*rand.Rand
	bytes.Buffer
	spaced bool
}

func (w *writer) pick(from ...string) { w.WriteString(from[w.IntN(len(from))]) }

func (w *writer) space() {
	if w.spaced {
		w.pick("", "", " ", "\n  ", "\r\n\t", strings.Repeat(" ", w.IntN(100)))
	}
}

func (w *writer) string() {
	w.WriteByte('"')
	for range w.IntN(5) {
		w.pick("a", "hello world", "ä", "日本語", "😀", `\n`, `\"`, `\\`, `\/`, `\u0041`, `\u00e4`, `\ud83d\ude00`, `\u001f`, `\u000a`, "{", "}", ",", ":", " ", strings.Repeat("x", w.IntN(150)))
	}
	w.WriteByte('"')
}

func (w *writer) value(depth int) {
	w.space()
	switch n := w.IntN(10); {
	case n < 3 && depth > 0:
		w.WriteByte('{')
		members := w.IntN(8)
		if depth == 1 && w.IntN(20) == 0 {
			members *= 20
		}
		for i := range members {
			if i > 0 {
				w.WriteByte(',')
			}
			w.space()
			if w.IntN(10) == 0 {
				w.string()
			} else {
				fmt.Fprintf(w, `"%s%d"`, strings.Repeat("name", w.IntN(4)), w.IntN(200))
			}
			w.space()
			w.WriteByte(':')
			w.value(depth - 1)
		}
		w.space()
		w.WriteByte('}')
	case n < 5 && depth > 0:
		w.WriteByte('[')
		for i := range w.IntN(8) {
			if i > 0 {
				w.WriteByte(',')
			}
			w.value(depth - 1)
		}
		w.space()
		w.WriteByte(']')
	case n < 7:
		w.string()
	default:
		w.pick("true", "false", "null", "0", "-1", "1234567", "12345678", "123456789012345678", "1234567890123456789012", "-0", "0.0", "-0.0", "1.5", "0.0001", "0.00001",
			"12.340", "1e5", "1E+5", "1e-7", "9223372036854775808", "18446744073709551616", "-9223372036854775809", "1234567.12345", "0.1234567890123456789", "1e21")
	}
	w.space()
}

// damage changes, adds and removes some bytes.
func (w *writer) damage(text []byte) []byte {
	const others = "\"\\{}[]:, 019eE.-+tfn\n\x00\x80\xc3\xff/u"
	for range w.IntN(4) {
		i, c := w.IntN(len(text)+1), others[w.IntN(len(others))]
		switch w.IntN(3) {
		case 0:
			text = append(text[:i:i], text[min(i+1, len(text)):]...)
		case 1:
			text = append(text[:i:i], append([]byte{c}, text[min(i+1, len(text)):]...)...)
		default:
			text = append(text[:i:i], append([]byte{c}, text[i:]...)...)
		}
	}
	return text
}

// What is taken and what it means is as encoding/json has it, but for strings that are not Unicode, numbers
// out of range and texts that nest too deep, which are refused.
func TestTextsMeanWhatTheySay(t *testing.T) {
	seed := suite.Seed(t)
	for round := range uint64(suite.Generated(300, 100_000)) {
		w := writer{Rand: rand.New(rand.NewPCG(seed, round)), spaced: round%2 == 0}
		w.value(5)
		text := w.Bytes()
		if round%3 == 0 {
			text = w.damage(text)
		}
		compact, err := Compact([]byte("before"), text)
		var was, is any
		if fault := stdjson.Unmarshal(text, &was); err != nil {
			var syntax *SyntaxError
			if fault == nil && utf8.Valid(text) && !(errors.As(err, &syntax) && strings.Contains(syntax.What, `\u escape`)) {
				t.Fatalf("round %d: %q was refused: %v", round, text, err)
			}
			continue
		} else if fault != nil {
			t.Fatalf("round %d: %q was taken: %v", round, text, fault)
		}
		compact = bytes.TrimPrefix(compact, []byte("before"))
		if err := stdjson.Unmarshal(compact, &is); err != nil || !reflect.DeepEqual(was, is) {
			t.Fatalf("round %d: %q became %q: %v", round, text, compact, err)
		}
		if again, err := Compact(nil, compact); err != nil || !bytes.Equal(again, compact) {
			t.Fatalf("round %d: %q became %q, then %q: %v", round, text, compact, again, err)
		}
	}
}

func TestMarksAreTheSameOnAllProcessors(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 300 {
		text := make([]byte, block*(1+r.IntN(window/block)))
		for i := range text {
			if text[i] = byte(r.Uint32()); r.IntN(2) == 0 {
				text[i] = "\"\\ !#]a\x1f\x00\x7f\x80\xa2\xdc"[r.IntN(13)]
			}
		}
		var want []uint32
		for i, c := range text {
			if c < ' ' || c == '"' || c == '\\' {
				want = append(want, uint32(7+i))
			}
		}
		for name, mark := range map[string]func([]byte, uint32, []uint32, *wide) int{"this one": mark, "any": markWords} {
			var to marks
			var high wide
			if n := mark(text, 7, to[:], &high); !reflect.DeepEqual(append([]uint32(nil), to[:n]...), want) {
				t.Fatalf("%s: %q: %v, want %v", name, text, to[:n], want)
			}
			for i, c := range text {
				if high[i/block]>>(i%block)&1 != uint64(c>>7) {
					t.Fatalf("%s: %q: byte %d is not told from ASCII", name, text, i)
				}
			}
		}
	}
}

// A string is looked at in blocks, and characters may lie in two.
func TestStringsAreUnicode(t *testing.T) {
	for _, odd := range []string{"\x80", "\xc3", "\xe6\x97", "日", "ß", "😀", "\xf0\x9f\x98", "日\x80", "\xc3ß"} {
		for at := range 3 * block {
			for _, other := range []string{"x", "ß", "日"} {
				text := `"` + strings.Repeat("y", at%7) + strings.Repeat(other, at) + odd + strings.Repeat(other, 3*block-at) + `"`
				if _, err := Compact(nil, []byte(text)); (err == nil) != utf8.ValidString(text) {
					t.Fatalf("%q: %v", text, err)
				}
			}
		}
	}
}

// The last value of a name counts, in the place of the first, however many names there are and however
// alike.
func TestNamesCountOnce(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	for n := range 150 {
		var text, want []string
		names := map[string]int{}
		for i := range n {
			name := fmt.Sprintf(`"%s%d"`, strings.Repeat("n", r.IntN(20)), r.IntN(40*n))
			text = append(text, fmt.Sprintf(`%s:{"a":%d}`, name, i))
			at, there := names[name]
			if !there {
				at = len(want)
				names[name], want = at, append(want, "")
			}
			want[at] = text[i]
		}
		got, err := Compact(nil, []byte("{"+strings.Join(text, ",")+"}"))
		if err != nil || string(got) != "{"+strings.Join(want, ",")+"}" {
			t.Fatalf("%s became %s: %v", text, got, err)
		}
	}
}
