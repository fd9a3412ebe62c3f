package session_test

import (
	"strconv"
	"strings"
	"testing"
)

// TestLargeValuesAreDumpedElsewhere has dumps amid a pipeline answer in their place, and
// what they answer be the value.
func TestLargeValuesAreDumpedElsewhere(t *testing.T) {
	srv := start(t, "--enable-debug-command", "yes", "--maxmemory", "1gb")
	c := dial(t, srv)
	c.Expect("SET big "+strings.Repeat("x", 2<<20), "OK")
	var words strings.Builder
	for i := range 10_000 {
		words.WriteString(" " + strconv.Itoa(i))
	}
	c.Do("SADD set" + words.String())
	c.Do("RPUSH list" + words.String())
	for _, key := range []string{"big", "set", "list", "none"} {
		c.Send("PING before", "DUMP "+key, "PING after")
		if got := string(c.Reply().Str); got != "before" {
			t.Fatalf("%s: %q", key, got)
		}
		dumped := c.Reply().Str
		if got := string(c.Reply().Str); got != "after" {
			t.Fatalf("%s: %q", key, got)
		}
		c.Send("MULTI", "DUMP "+key, "EXEC")
		c.Reply()
		c.Reply()
		if again := c.Reply().Elems[0].Str; string(again) != string(dumped) {
			t.Errorf("%s: EXEC dumps %d bytes, by itself it is %d", key, len(again), len(dumped))
		}
		if key == "none" {
			continue
		}
		sum := c.Text("DEBUG DIGEST-VALUE " + key)
		c.Conn.Write([]byte("*5\r\n$7\r\nRESTORE\r\n$4\r\ncopy\r\n$1\r\n0\r\n$" + strconv.Itoa(len(dumped)) + "\r\n" + string(dumped) + "\r\n$7\r\nREPLACE\r\n"))
		if got := string(c.Reply().Str); got != "OK" {
			t.Errorf("%s: %s", key, got)
		}
		if got := c.Text("DEBUG DIGEST-VALUE copy"); got != sum {
			t.Errorf("%s: restored it is another value", key)
		}
	}
}
