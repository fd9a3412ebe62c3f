package server

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestOversizedRequestOfShortArgumentsEvictsNothing(t *testing.T) {
	c := dial(t, start(t, "--maxmemory", "64mb", "--dir", t.TempDir()))
	c.expect("SET kept 1", "OK")
	for _, first := range []string{"short", longValue(2<<20, 1)} {
		c.write(fmt.Appendf(nil, "*703\r\n$5\r\nRPUSH\r\n$1\r\nl\r\n$%d\r\n%s\r\n", len(first), first))
		element := fmt.Appendf(nil, "$100000\r\n%s\r\n", longValue(100_000, 2))
		for range 700 {
			c.write(element)
		}
		if got := string(c.reply().Str); !strings.Contains(got, "exceeds the limit of") {
			t.Fatalf("got %q, want an error that names the limit", got)
		}
		c.expect("EXISTS kept l", "(integer) 1")
	}
}

func TestRequestThatOnlyLooksOversizedSucceeds(t *testing.T) {
	c := dial(t, start(t, "--maxmemory", "1gb", "--dir", t.TempDir()))
	value := longValue(500_000, 1)
	for _, first := range []string{"short", longValue(2<<20, 2)} {
		push := slices.Concat([]string{"RPUSH", "l", first}, slices.Repeat([]string{value}, 6), make([]string, 50_000))
		c.write(encode(push, []string{"LINDEX", "l", "0"}, []string{"LINDEX", "l", "6"}, []string{"DEL", "l"}))
		c.awaitReplies("(integer) 50007", first, value, "(integer) 1")
	}
}

func TestSpoolStopsAtTheLastByteHoweverTheRequestIsCut(t *testing.T) {
	text := encode([]string{"MSET", "", "\r\n$1\r\n", "key", "0123456789"})
	in := append(slices.Clone(text), "PING\r\n"...)
	for _, dir := range []string{t.TempDir(), filepath.Join(t.TempDir(), "missing")} {
		for cut := range in {
			r := spooledRequest{requestSpool: newSpool(dir), limit: 100}
			r.following, r.missing = argumentCount(text)
			used, _ := r.take(in[:cut], nil)
			_, _ = r.take(in[used:], nil)
			got, err := r.read(0)
			r.close()
			if err != nil || !slices.Equal(got, text[:len(text)-1]) {
				t.Fatalf("cut at %d: got %q, %v", cut, got, err)
			}
		}
	}
}
