package rdb

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
)

// callLog is a sink that records the elements of a list.
type callLog struct {
	nowhere
	calls []string
}

func (l *callLog) Begin(Kind, int) error { return l.Element([]byte("begin")) }

func (l *callLog) Element(v []byte) error {
	l.calls = append(l.calls, string(v))
	return nil
}

func TestCapturePassesEveryElementOnceAtAnyLimit(t *testing.T) {
	value, want := []byte{20}, []string{"begin"}
	for i := range 20 {
		e := fmt.Sprint("element", i)
		value, want = append(append(value, byte(len(e))), e...), append(want, e)
	}
	file := slices.Concat([]byte("REDIS0010\x01\x01k"), value, []byte("\x00\x04next\x01v\xff"), make([]byte, 8))
	for limit := range len(value) + 2 {
		rd, err := NewReader(bytes.NewReader(file), Limits{})
		if err == nil {
			_, err = rd.Next()
		}
		if err != nil {
			t.Fatal(err)
		}
		var log callLog
		p, err := rd.Capture(nil, limit, &log)
		if captured := p.Body != nil; captured != (limit >= len(value)) {
			t.Fatalf("limit %d: captured = %v for a value of %d bytes (%v)", limit, captured, len(value), err)
		} else if captured {
			err = p.Read(Limits{}, &log)
		}
		if err != nil || !slices.Equal(log.calls, want) {
			t.Fatalf("limit %d: got %q, %v", limit, log.calls, err)
		}
		if e, err := rd.Next(); err != nil || string(e.Key) != "next" {
			t.Fatalf("limit %d: the next key is %+v, %v", limit, e, err)
		}
	}
}
