package replication

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/port"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
)

// say sends lines of words. A server refuses what it does not know.
func say(t *testing.T, c *peer.Client, text string) {
	t.Helper()
	taken := 0
	for line := range strings.Lines(text) {
		if words := strings.Fields(line); len(words) > 0 {
			if _, err := c.Do(words...); err == nil {
				taken++
			} else if !errors.As(err, new(peer.ErrReply)) {
				t.Fatalf("%s: %v", line, err)
			}
		}
	}
	if taken < 6 {
		t.Fatalf("only %d commands were taken", taken)
	}
}

// fillNewer makes what Redis 7.0 does not have: fields that expire, and of Redis 8 what streams have
// since.
const fillNewer = `
HSET fields a 1 b 2 c 3
HPEXPIREAT fields 4102444800000 FIELDS 2 a b
HSETEX alone PXAT 4102444800000 FIELDS 1 a 1
XADD producers IDMP p 1 * f v
XADD given 1-1 f v
XADD given 2-1 f v
XGROUP CREATE given g 0
XREADGROUP GROUP g one STREAMS given >
XNACK given g FAIL IDS 1 1-1`

// writeNewer is sent while a node follows.
const writeNewer = `
SET cond 1
SET cond 2 IFEQ 1
SET cond 3 IFEQ 1
SET gone 1
DELEX gone IFEQ 1
DELIFEQ gone 1
MSETEX 2 many:1 a many:2 b PXAT 4102444800000
MSETEX 2 many:1 c many:2 d XX KEEPTTL
INCREX count BYINT 5 PXAT 4102444800000
HSETEX fields FNX PXAT 4102444800000 FIELDS 1 d 1
HGETEX fields PERSIST FIELDS 1 a
HSETEX fields FIELDS 1 e 1 PXAT 4102444800000 FNX
HPEXPIREAT fields 4102444900000 FIELDS 2 d e GT
HGETDEL fields FIELDS 1 b
HINCRBYFLOAT fields c 0.5
XADD producers IDMP p 1 * f v
XADD producers IDMPAUTO p * f w
XCFGSET producers IDMP-DURATION 50
XADD given KEEPREF MAXLEN 10 3-1 f v
XREADGROUP GROUP g two STREAMS given >
XNACK given g FATAL IDS 1 3-1
XNACK given g SILENT IDS 2 1-1 3-1
XDELEX given IDS 1 2-1
XADD queue 1-1 f v
XADD queue 2-1 f v
XADD queue 3-1 f v
XGROUP CREATE queue g 0
XREADGROUP GROUP g one COUNT 2 STREAMS queue >
XACKDEL queue g IDS 3 1-1 3-1 9-9
XAUTOCLAIM given g three 0 0 COUNT 1`

// A node reads the files of newer servers, follows them, and loads a file of theirs elsewhere.
func TestValuesComeFromNewerServers(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	for release, bin := range suite.NewerServers(t) {
		t.Run(release, func(t *testing.T) {
			dir := t.TempDir()
			theirs := peer.Run(t, peer.Redis(bin, "--dir", dir, "--repl-diskless-sync-delay", "0"))
			master := harness.Dial(t, theirs)
			harness.FillAllTypes(t, master)
			say(t, master, fillNewer)
			harness.Must(t, master, "SAVE")

			_, reads := harness.StartCached(t, "--dir", dir, "--save", "3600 1")
			same(t, "the file", harness.AwaitLoaded(t, reads), master)

			_, follows := harness.StartCached(t)
			harness.Must(t, follows, "REPLICAOF", "127.0.0.1", port.Of(theirs.Addr))
			linked(t, follows)
			same(t, "the full sync", follows, master)
			say(t, master, writeNewer)
			caughtUp(t, master, follows)
			same(t, "what was written since", follows, master)
			if _, err := master.Do("ARSET", "array", "0", "a"); err == nil {
				stopsAt(t, follows, "ARSET")
			}
		})
	}
}

// same compares what two nodes hold but for what only one of them says of streams, and when
// consumers were seen, by each node's own clock.
func same(t *testing.T, what string, ours, theirs *peer.Client) {
	t.Helper()
	only := regexp.MustCompile(` (idmp-\w+|pids-tracked|iids-\w+|nacked-count|seen-time) \d+`)
	got, want := harness.Contents(t, ours), harness.Contents(t, theirs)
	if len(got) != len(want) {
		t.Errorf("%s: %d keys, want %d", what, len(got), len(want))
	}
	for key, w := range want {
		got[key] = only.ReplaceAllString(got[key], "")
		if w = only.ReplaceAllString(w, ""); key == "0 given" { // who has no owner is of a consumer without a name
			w, _, _ = strings.Cut(w, "groups")
			got[key], _, _ = strings.Cut(got[key], "groups")
		}
		if got[key] != w {
			t.Errorf("%s: %s is %q, want %q", what, key, got[key], w)
		}
	}
	if a, b := pendingOf(t, ours), pendingOf(t, theirs); a != b {
		t.Errorf("%s: pending are %s, want %s", what, a, b)
	}
}

// pendingOf are the pending entries of a group: IDs, consumers, and how often they were delivered.
func pendingOf(t *testing.T, c *peer.Client) string {
	t.Helper()
	text := ""
	for _, e := range harness.Must(t, c, "XPENDING", "given", "g", "-", "+", "100").([]any) {
		entry := e.([]any)
		text += fmt.Sprintf("%s %q %d; ", entry[0], entry[1], entry[3])
	}
	return text
}

// stopsAt waits until the link of a node ends with the name of what it does not know.
func stopsAt(t *testing.T, c *peer.Client, command string) {
	t.Helper()
	var why string
	for range harness.MaxPolls {
		info, err := c.Info("replication")
		if err != nil {
			t.Fatal(err)
		}
		if why = info["cached_master_link_error"]; strings.Contains(why, fmt.Sprintf("%q", command)) {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
	t.Errorf("the link does not end at %s: %q", command, why)
}
