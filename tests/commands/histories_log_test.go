package commands

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
)

// TestRandomHistoriesComeBackFromTheLog runs commands of all families at random, kills
// the node and finds every value as it was, byte by byte as DUMP shows it.
func TestRandomHistoriesComeBackFromTheLog(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	rng := rand.New(rand.NewPCG(seedOf(t), 9))
	dir := t.TempDir()
	settings := harness.AOFFlags(dir, append(slices.Clone(smallPacked), "--maxmemory", "256mb", "--maxmemory-policy", "noeviction")...)
	known := map[string]bool{}
	for _, f := range families() {
		if f.slow {
			continue
		}
		p, c := harness.Restart(t, settings...)
		if len(known) == 0 {
			known = commandsOf(t, p.Addr)
		}
		shapes := f.known(t, known)
		var ran []string
		for range suite.Generated(15, 60) {
			h := history(rng, shapes, 40)
			for _, args := range h {
				if slices.Contains([]string{"HELLO", "QUIT", "RESET", "SHUTDOWN", "DEBUG", "CONFIG", "CLIENT", "SUBSCRIBE", "PSUBSCRIBE", "SSUBSCRIBE"}, strings.ToUpper(args[0])) {
					continue
				}
				ran = append(ran, strings.Join(args, " "))
				c.Do(args...)
			}
			c.Do("DISCARD")
			c.Do("SELECT", "0")
		}
		want := dumps(t, c)
		p.Kill()
		<-p.Ended()
		_, c = harness.Restart(t, settings...)
		got := dumps(t, c)
		for key, w := range want {
			if got[key] != w {
				t.Errorf("%s: %s: %.200q came back as %.200q", f.name, key, w, got[key])
				for _, line := range ran {
					if words := strings.Fields(line); slices.Contains(words, key) {
						t.Logf("%.200q", line)
					}
				}
				return
			}
		}
		for key := range got {
			if _, there := want[key]; !there {
				t.Errorf("%s: %s was not there", f.name, key)
			}
		}
		t.Logf("%s: %d keys", f.name, len(want))
		harness.Must(t, c, "FLUSHALL")
		c.Do("SHUTDOWN")
	}
}

// dumps is what DUMP and PEXPIRETIME tell of each key of the first database that
// does not expire soon.
func dumps(t *testing.T, c *peer.Client) map[string]string {
	t.Helper()
	all := map[string]string{}
	for _, k := range harness.Must(t, c, "KEYS", "*").([]any) {
		key := harness.Text(k)
		at, err := c.Int("PEXPIRETIME", key)
		if err != nil || at == -2 || at > 0 && at < time.Now().Add(time.Minute).UnixMilli() {
			continue
		}
		all[key] = fmt.Sprint(at, " ", harness.Text(harness.Must(t, c, "DUMP", key)))
	}
	return all
}
