package backup

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestACopyIsReadInPieces(t *testing.T) {
	var held atomic.Int64
	c := New(7, func(n int64) { held.Add(n) })
	defer c.Close()
	want := make([]byte, 3*PieceSize+17)
	random := rand.NewChaCha8([32]byte{})
	random.Read(want) //nolint:errcheck // never fails
	number, err := c.Begin(func(_ context.Context, out io.Writer) error {
		for rest := want; len(rest) > 0; {
			n := min(len(rest), 100_000)
			if _, err := out.Write(rest[:n]); err != nil {
				return err
			}
			rest = rest[n:]
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	var got []byte
	for {
		piece, err := c.Next(number)
		if err != nil {
			t.Fatal(err)
		}
		if piece == nil {
			break
		}
		if len(piece) > PieceSize || cap(piece) != PieceSize+1 {
			t.Fatalf("a piece of %d bytes, with room for %d", len(piece), cap(piece))
		}
		got = append(got, piece...)
	}
	if !bytes.Equal(got, want) {
		t.Errorf("%d bytes were read, not the %d that were written", len(got), len(want))
	}
	if _, err := c.Next(number); !errors.Is(err, ErrGone) {
		t.Errorf("behind the end: %v", err)
	}
	c.Close()
	if n := held.Load(); n != 0 {
		t.Errorf("%d bytes are charged when all is closed", n)
	}
}

func TestAFaultOfTheWriterReachesTheReader(t *testing.T) {
	c := New(0, func(int64) {})
	defer c.Close()
	fault := errors.New("broken")
	number, err := c.Begin(func(_ context.Context, out io.Writer) error {
		if _, err := out.Write(make([]byte, PieceSize+1)); err != nil {
			return err
		}
		return fault
	})
	if err != nil {
		t.Fatal(err)
	}
	if piece, err := c.Next(number); len(piece) != PieceSize || err != nil {
		t.Fatalf("the first piece has %d bytes, %v", len(piece), err)
	}
	if _, err := c.Next(number); !errors.Is(err, fault) {
		t.Errorf("the second piece: %v", err)
	}
}

func TestCloseEndsCopiesThatNobodyReads(t *testing.T) {
	c := New(0, func(int64) {})
	ended := make(chan error, 1)
	number, err := c.Begin(func(ctx context.Context, out io.Writer) error {
		_, err := out.Write(make([]byte, 100*PieceSize))
		ended <- err
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	c.Close()
	select {
	case err := <-ended:
		if !errors.Is(err, context.Canceled) {
			t.Errorf("the writer ended by %v", err)
		}
	case <-time.After(time.Minute):
		t.Fatal("the writer goes on")
	}
	if _, err := c.Next(number); !errors.Is(err, ErrGone) {
		t.Errorf("a copy that was ended: %v", err)
	}
	if _, err := c.Begin(func(context.Context, io.Writer) error { return nil }); !errors.Is(err, ErrGone) {
		t.Errorf("a copy begins behind Close: %v", err)
	}
}

func TestAnyBytesComeThroughJSON(t *testing.T) {
	for _, want := range []Text{"", "user:", "return '\xff\x00'", "{\"base64\":\"x\"}", "\u2028<&>"} {
		b, err := json.Marshal([]Text{want})
		if err != nil {
			t.Fatal(err)
		}
		var got []Text
		if err := json.Unmarshal(b, &got); err != nil || len(got) != 1 || got[0] != want {
			t.Errorf("%q is %s, and then %q (%v)", want, b, got, err)
		}
	}
}

func TestCopyEndsWhenItsReaderFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var charged atomic.Int64
		c := New(0, func(n int64) { charged.Add(n) })
		defer c.Close()
		number, err := c.Begin(func(_ context.Context, out io.Writer) error {
			_, err := out.Write(make([]byte, 20*PieceSize))
			return err
		})
		if err == nil {
			_, err = c.Next(number)
		}
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(31 * time.Second)
		if _, err := c.Next(number); !errors.Is(err, ErrGone) || charged.Load() != 0 {
			t.Errorf("got error %v with %d bytes still charged", err, charged.Load())
		}
	})
}
