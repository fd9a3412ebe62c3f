package operations

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/tests/peer"
	"github.com/cachedserver/cached/tests/suite"
)

// TestNoFileShowsWhatAClusterHolds plants keys, values, a user, a function and a secret in a
// cluster with encryption-key-file, and searches all files of its nodes for them. The key is
// changed under load meanwhile, without an error or a connection that ends.
func TestNoFileShowsWhatAClusterHolds(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	old, next := strings.Repeat("1", 64), strings.Repeat("2", 64)
	keys := filepath.Join(t.TempDir(), "keys")
	write := func(lines ...string) {
		if err := os.WriteFile(keys, []byte(strings.Join(lines, "\n")), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(old)
	bin := peer.Binary(t)
	_, secret := (&rack{t: t, bin: bin}).tool("secret", "--new")
	secret = strings.TrimSpace(secret)
	r := newRackOf(t, bin, 3, "--appendonly", "yes", "--encryption-key-file", keys, "--cluster-secret", secret)
	c := r.boxes[0].client()
	for i := range 100 {
		expect(t, c, "OK", "SET", fmt.Sprint("planted-key", i), "planted-value")
	}
	expect(t, c, "OK", "ACL", "SETUSER", "planted-user", "on", ">planted-password", "+@all", "~*")
	expect(t, c, "planted", "FUNCTION", "LOAD", "#!lua name=planted\nredis.register_function('planted', function() return 1 end)")
	digest := sha256.Sum256([]byte("planted-password"))
	words := []string{"planted", hex.EncodeToString(digest[:]), string(digest[:]), secret}

	id := r.awaitKey(t, "")
	l := r.startLoad(4, false)
	write(next, old)
	r.awaitKey(t, id)
	write(next)
	l.end()
	l.check(r.boxes[0])
	if n := l.reconnects.Load(); n > 0 {
		t.Errorf("%d connections ended while the key changed", n)
	}
	for _, b := range r.boxes {
		expect(t, b.client(), "OK", "SAVE")
		b.shows(t, words)
		b.stop(time.Minute)
		b.shows(t, words)
		b.start()
		b.awaitReady(2 * time.Minute)
	}
	for _, b := range r.boxes {
		expect(t, b.client(), "planted-value", "GET", "planted-key7")
		b.shows(t, words)
	}
}

func expect(t *testing.T, c *peer.Client, want string, args ...string) {
	t.Helper()
	if got, err := c.Do(args...); err != nil || fmt.Sprint(got) != want {
		t.Fatalf("%q: %v, %v", args, got, err)
	}
}

// awaitKey waits until all files of all nodes are encrypted with another key than a former
// one, and returns its ID.
func (r *rack) awaitKey(t *testing.T, former string) (id string) {
	t.Helper()
	for end := time.Now().Add(2 * time.Minute); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		done := 0
		for _, b := range r.boxes {
			info, err := b.client().Info("persistence")
			if id = info["encryption_key"]; err == nil && id != former && info["encryption_older_files"] == "0" {
				done++
			}
		}
		if done == len(r.boxes) {
			return id
		}
	}
	t.Fatal("not all files follow the first key")
	return ""
}

// shows fails for each file of a node that has one of the words in it.
func (b *box) shows(t *testing.T, words []string) {
	t.Helper()
	files := 0
	err := filepath.WalkDir(b.dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return gone(err)
		}
		text, err := os.ReadFile(path)
		for _, w := range words {
			if bytes.Contains(text, []byte(w)) {
				t.Errorf("%s shows %q", path, w)
			}
		}
		files++
		return gone(err)
	})
	if err != nil || files < 5 {
		t.Errorf("%d files in %s, %v", files, b.dir, err)
	}
}

// gone is no error: files come and go.
func gone(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
