package loadgen

import (
	"errors"
	"testing"
)

func TestCounterTakesRepliesInAnyPieces(t *testing.T) {
	const text = "+OK\r\n$5\r\nab\r\nc\r\n$-1\r\n:12\r\n-ERR no\r\n$0\r\n\r\n"
	for size := 1; size <= len(text); size++ {
		c := Counter{Expect: 6}
		for rest := text; rest != ""; {
			n := min(size, len(rest))
			if err := c.Take([]byte(rest[:n])); err != nil {
				t.Fatalf("in pieces of %d: %v", size, err)
			}
			rest = rest[n:]
		}
		if c.Expect != 0 || c.Nulls != 1 || c.Errors != 1 || c.Err != "ERR no" {
			t.Errorf("in pieces of %d: %+v", size, c)
		}
	}
}

func TestCounterRefusesWhatIsNotExpected(t *testing.T) {
	for _, text := range []string{"HTTP/1.1 400 Bad Request\r\n", "*1\r\n", "+OK\r\n+OK\r\n", "$x\r\n", "\n"} {
		c := Counter{Expect: 1}
		if err := c.Take([]byte(text)); !errors.Is(err, ErrProtocol) {
			t.Errorf("%q: %v", text, err)
		}
	}
	c := Counter{Expect: 3, Arrays: true}
	if err := c.Take([]byte("*2\r\n:1\r\n:2\r\n")); err != nil || c.Expect != 0 {
		t.Errorf("an array: %v, %+v", err, c)
	}
}

func TestCounterCountsANestedArrayAsOneReply(t *testing.T) {
	const text = "*0\r\n*-1\r\n:0\r\n*2\r\n*2\r\n:10\r\n-ERR no\r\n$1\r\n*\r\n"
	c := Counter{Expect: 4, Nested: true}
	for i := range len(text) {
		if err := c.Take([]byte{text[i]}); err != nil || (c.Expect == 0) != (i == len(text)-1) {
			t.Fatalf("after byte %d: %v, %+v", i, err, c)
		}
	}
	if c.Empty != 3 || c.Errors != 1 {
		t.Errorf("%+v", c)
	}
}
