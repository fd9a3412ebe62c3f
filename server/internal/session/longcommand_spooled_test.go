package session_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestOversizedRequestOfShortArgumentsEvictsNothing(t *testing.T) {
	c := dial(t, start(t, "--maxmemory", "64mb", "--dir", t.TempDir()))
	c.Expect("SET kept 1", "OK")
	for _, first := range []string{"short", longValue(2<<20, 1)} {
		c.Write(fmt.Appendf(nil, "*703\r\n$5\r\nRPUSH\r\n$1\r\nl\r\n$%d\r\n%s\r\n", len(first), first))
		element := fmt.Appendf(nil, "$100000\r\n%s\r\n", longValue(100_000, 2))
		for range 700 {
			c.Write(element)
		}
		if got := string(c.Reply().Str); !strings.Contains(got, "exceeds the limit of") {
			t.Fatalf("got %q, want an error that names the limit", got)
		}
		c.Expect("EXISTS kept l", "(integer) 1")
	}
}

func TestRequestThatOnlyLooksOversizedSucceeds(t *testing.T) {
	c := dial(t, start(t, "--maxmemory", "1gb", "--dir", t.TempDir()))
	value := longValue(500_000, 1)
	for _, first := range []string{"short", longValue(2<<20, 2)} {
		push := slices.Concat([]string{"RPUSH", "l", first}, slices.Repeat([]string{value}, 6), make([]string, 50_000))
		c.Write(encode(push, []string{"LINDEX", "l", "0"}, []string{"LINDEX", "l", "6"}, []string{"DEL", "l"}))
		c.AwaitReplies("(integer) 50007", first, value, "(integer) 1")
	}
}

// writeExists sends EXISTS with many copies of the key k. It writes in pieces, because the server would charge a large
// buffer of the test to its own maxmemory.
func writeExists(write func([]byte), thousands int) {
	write(fmt.Appendf(nil, "*%d\r\n$6\r\nEXISTS\r\n", 1000*thousands+1))
	piece := []byte(strings.Repeat("$1\r\nk\r\n", 1000))
	for range thousands {
		write(piece)
	}
}

func TestRequestWhoseArgumentSlicesDoNotFitEvictsNothing(t *testing.T) {
	c := dial(t, start(t, "--maxmemory", "64mb", "--dir", t.TempDir()))
	c.Expect("SET k 1", "OK")
	writeExists(c.Write, 3000) // its text would fit
	if got := string(c.Reply().Str); !strings.Contains(got, "exceeds the limit of") {
		t.Fatalf("got %q, want an error that names the limit", got)
	}
	c.Expect("GET k", "1")
}

func TestTheNumberOfArgumentsIsLimitedOnlyByBytes(t *testing.T) {
	c := dial(t, start(t, "--maxmemory", "256mb", "--dir", t.TempDir())) // its arguments and keys take 60 MB, which must not evict k
	c.Expect("SET k 1", "OK")
	writeExists(c.Write, 1100)
	c.AwaitReplies("(integer) 1100000")
}
