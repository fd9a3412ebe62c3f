package session_test

import (
	"strings"
	"testing"
)

func TestMonitorsSeeScriptsBeforeWhatTheyCall(t *testing.T) {
	srv := start(t)
	watcher, c := dial(t, srv), dial(t, srv)
	watcher.Expect("MONITOR", "OK")
	c.Expect(
		`EVAL "return redis.call('SET',KEYS[1],ARGV[1])" 1 k v`, "OK", "GET k", "v",
		"EVALSHA none 0", "NOSCRIPT No matching script. Please use EVAL.", "FCALL none 0", "ERR Function not found",
	)
	for _, want := range []string{
		`] "EVAL" "return redis.call('SET',KEYS[1],ARGV[1])" "1" "k" "v"`,
		`[0 lua] "SET" "k" "v"`,
		`] "GET" "k"`,
		`] "EVALSHA" "none" "0"`,
		`] "FCALL" "none" "0"`,
	} {
		if got := string(watcher.Reply().Str); !strings.HasSuffix(got, want) {
			t.Errorf("got  %s\nwant %s at the end", got, want)
		}
	}
}
