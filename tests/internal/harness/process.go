package harness

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
)

// MaxPolls is how many times a test checks a condition, 10 ms apart, before it fails.
const MaxPolls = 12_000

// StartCached starts a standalone node with the given flags and connects to it.
func StartCached(t *testing.T, settings ...string) (*peer.Process, *peer.Client) {
	t.Helper()
	p := peer.Run(t, peer.Cached(peer.Binary(t), settings...))
	return p, Dial(t, p)
}

// Restart starts a node on existing data and waits until it has loaded the data.
func Restart(t *testing.T, settings ...string) (*peer.Process, *peer.Client) {
	t.Helper()
	p, c := StartCached(t, settings...)
	return p, AwaitLoaded(t, c)
}

// AOFFlags returns the flags of a node with an append-only file in dir, followed by settings.
func AOFFlags(dir string, settings ...string) []string {
	return append([]string{"--dir", dir, "--appendonly", "yes"}, settings...)
}

// RedisBinary returns the path of redis-server, or skips the test if it is not installed.
func RedisBinary(t *testing.T) string {
	t.Helper()
	bin, err := exec.LookPath("redis-server")
	if err != nil {
		t.Skip("no redis-server on PATH to compare with")
	}
	return bin
}

// Dial connects to p. The connection is closed when the test ends.
func Dial(t *testing.T, p *peer.Process) *peer.Client {
	t.Helper()
	c, err := peer.Dial(p.Addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// AwaitLoaded waits until the server has loaded its data, and returns c.
func AwaitLoaded(t *testing.T, c *peer.Client) *peer.Client {
	t.Helper()
	for range MaxPolls {
		info, err := c.Info("persistence")
		if err != nil {
			t.Fatal(err)
		}
		if info["loading"] == "0" {
			return c
		}
		time.Sleep(10 * time.Millisecond)
	}
	t.Fatal("still loading")
	return nil
}

// Must runs a command and returns its reply. An error fails the test.
func Must(t *testing.T, c *peer.Client, args ...string) any {
	t.Helper()
	v, err := c.Do(args...)
	if err != nil {
		t.Fatalf("%.200v: %v", args, err)
	}
	return v
}

// MustLoad runs l against p for the given range of keys. An error fails the test.
func MustLoad(t *testing.T, p *peer.Process, l peer.Loader, from, to int) {
	t.Helper()
	if err := l.Load(p.Addr, from, to); err != nil {
		t.Fatal(err)
	}
}

// InfoField returns a field of INFO.
func InfoField(t *testing.T, c *peer.Client, section, field string) string {
	t.Helper()
	info, err := c.Info(section)
	if err != nil {
		t.Fatal(err)
	}
	return info[field]
}

// IsOwnField reports whether an INFO field is specific to cached.
func IsOwnField(field string) bool {
	return strings.HasPrefix(field, "cached_") || strings.HasPrefix(field, "mem_account_")
}

// Text converts a reply to a string.
func Text(v any) string {
	if b, ok := v.([]byte); ok {
		return string(b)
	}
	return fmt.Sprint(v)
}

// Texts converts an array reply to strings.
func Texts(v any) (out []string) {
	for _, e := range v.([]any) {
		out = append(out, Text(e))
	}
	return out
}
