package persistence

import (
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
)

// lease asks for a lease and returns state, value and token.
func lease(t *testing.T, c *peer.Client, key string) (state, val, token string) {
	t.Helper()
	parts, ok := harness.Must(t, c, "LEASE", key).([]any)
	if !ok || len(parts) != 5 {
		t.Fatalf("LEASE %s: %v", key, parts)
	}
	text := func(v any) string {
		if v == nil {
			return ""
		}
		return fmt.Sprint(v)
	}
	return text(parts[0]), text(parts[1]), text(parts[2])
}

func leaseFill(t *testing.T, c *peer.Client, key string, content ...string) {
	t.Helper()
	_, _, token := lease(t, c, key)
	if n := harness.Must(t, c, append([]string{"LEASEFILL", key, token}, content...)...); n != int64(1) {
		t.Fatalf("LEASEFILL %s: %v", key, n)
	}
}

// TestLeasesAndTagsSurviveARestart runs the read-through family on nodes that are
// stopped, with a log and with snapshots.
func TestLeasesAndTagsSurviveARestart(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	for name, settings := range map[string][]string{
		"log":      {"--appendonly", "yes"},
		"snapshot": {"--save", "3600 1"},
		"rewrite":  {"--appendonly", "yes"},
	} {
		t.Run(name, func(t *testing.T) { restartWithLeases(t, name, append(settings, "--dir", t.TempDir())) })
	}
}

func restartWithLeases(t *testing.T, name string, settings []string) {
	p, c := harness.Restart(t, settings...)
	leaseFill(t, c, "live", "VALUE", "v", "EX", "100", "TAGS", "2", "a", "b")
	leaseFill(t, c, "dead", "VALUE", "v", "EX", "100", "TAGS", "1", "gone")
	leaseFill(t, c, "none", "NEGATIVE", "EX", "100")
	leaseFill(t, c, "short", "VALUE", "old", "PX", "1", "STALE", "100000", "TAGS", "1", "a")
	leaseFill(t, c, "refused", "VALUE", "v", "EX", "100")
	leaseFill(t, c, "forever", "VALUE", "v")
	harness.Must(t, c, "INVALIDATETAG", "gone")
	harness.Must(t, c, "LEASEHOLD", "100000", "held")
	harness.Must(t, c, "DEL", "refused")
	_, _, token := lease(t, c, "loading")
	_, _, voided := lease(t, c, "voided")
	harness.Must(t, c, "SET", "voided", "new")
	harness.Must(t, c, "PREFIX", "SET", "page:", "QUOTA", "150", "POLICY", "allkeys-lru", "LEVEL", "local", "TTL", "7")
	harness.Must(t, c, "SET", "page:1", "12345678", "EX", "100")
	harness.Must(t, c, "SET", "page:2", "12345678", "EX", "100")
	harness.Must(t, c, "SET", "page:3", "12345678", "EX", "100")
	said := harness.Must(t, c, "PREFIX", "LIST")
	time.Sleep(5 * time.Millisecond)
	_, _, refresh := lease(t, c, "short")
	if name == "rewrite" {
		harness.Must(t, c, "BGREWRITEAOF")
		waitRewritten(t, c)
	}
	harness.Must(t, c, "SET", "after", "1")
	if err := p.Stop(time.Minute); err != nil {
		t.Fatal(err)
	}

	_, c = harness.Restart(t, settings...)
	for key, want := range map[string]string{
		"live": "hit", "none": "negative", "held": "bypass", "short": "refresh", "dead": "load", "refused": "load", "forever": "hit",
	} {
		if state, _, _ := lease(t, c, key); state != want {
			t.Errorf("%s: %s, want %s", key, state, want)
		}
	}
	for key, token := range map[string]string{"loading": token, "voided": voided, "short": refresh} {
		if n := harness.Must(t, c, "LEASEFILL", key, token, "VALUE", "late"); n != int64(0) {
			t.Errorf("a lease of %s that was given before the restart is taken after it", key)
		}
	}
	if n := harness.Must(t, c, "EXISTS", "live", "dead", "none", "short", "loading"); n != int64(1) {
		t.Errorf("%v keys are there", n)
	}
	if got := harness.Must(t, c, "PREFIX", "LIST"); !reflect.DeepEqual(got, said) {
		t.Errorf("of prefixes %v is said, want %v", got, said)
	}
	harness.Must(t, c, "SET", "page:4", "12345678", "EX", "100")
	if n := harness.Must(t, c, "EXISTS", "page:1", "page:2", "page:3", "page:4"); n != int64(2) {
		t.Errorf("a quota for two keys has %v", n)
	}
	harness.Must(t, c, "INVALIDATETAG", "b")
	if n := harness.Must(t, c, "EXISTS", "live"); n != int64(0) {
		t.Error("its tag is not known any more")
	}
}
