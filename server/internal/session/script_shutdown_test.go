package session_test

import (
	"context"
	"testing"
	"time"

	"github.com/cachedserver/cached/server/internal/servertest"
)

// TestANodeThatEndsKeepsAllOfAScriptOrNothing, on disk, whether the script ends in time or
// never.
func TestANodeThatEndsKeepsAllOfAScriptOrNothing(t *testing.T) {
	for name, keeps := range map[string][]string{
		"log": {"--appendonly", "yes", "--save", ""}, "snapshot": {"--save", "3600 1"},
	} {
		for loops, want := range map[string]string{"1e7": "whole", "1e15": ""} {
			t.Run(name+", "+loops+" loops", func(t *testing.T) {
				args := append([]string{"--dir", t.TempDir()}, keeps...)
				srv := start(t, args...)
				if err := srv.Recover(); err != nil {
					t.Fatal(err)
				}
				if want == "" {
					srv.Scripts.Grace = 50 * time.Millisecond
				} else {
					srv.Scripts.Grace = time.Minute
				}
				c := dial(t, srv)
				c.Expect("SET before 1", "OK", "SAVE", "OK")
				c.Send(`EVAL "redis.call('SET',KEYS[1],'half') for i=1,` + loops + ` do end redis.call('SET',KEYS[1],'whole')" 1 k`)
				servertest.Eventually(t, "the script has written", srv.Scripts.Wrote)
				ctx, cancel := context.WithCancel(context.Background())
				cancel() // nobody waits
				srv.Close(ctx)

				again := start(t, args...)
				if err := again.Recover(); err != nil {
					t.Fatal(err)
				}
				got := dial(t, again)
				got.Expect("GET before", "1")
				if k := string(got.Do("GET k").Str); k != want {
					t.Errorf("the key is %q, want %q", k, want)
				}
			})
		}
	}
}
