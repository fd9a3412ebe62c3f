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

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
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
	_, secret := tool(t, "secret", "--new")
	secret = strings.TrimSpace(secret)
	r := testcluster.Run(t, options(3, "--appendonly", "yes", "--encryption-key-file", keys, "--cluster-secret", secret))
	c := r.Node(0).Client(t)
	for i := range 100 {
		expect(t, c, "OK", "SET", fmt.Sprint("planted-key", i), "planted-value")
	}
	expect(t, c, "OK", "ACL", "SETUSER", "planted-user", "on", ">planted-password", "+@all", "~*")
	expect(t, c, "planted", "FUNCTION", "LOAD", "#!lua name=planted\nredis.register_function('planted', function() return 1 end)")
	digest := sha256.Sum256([]byte("planted-password"))
	words := []string{"planted", hex.EncodeToString(digest[:]), string(digest[:]), secret}

	id := awaitKey(t, r, "")
	l := startLoad(t, r, 4, false)
	write(next, old)
	awaitKey(t, r, id)
	write(next)
	l.end()
	l.check(r.Node(0))
	if n := l.reconnects.Load(); n > 0 {
		t.Errorf("%d connections ended while the key changed", n)
	}
	for _, b := range r.Nodes() {
		expect(t, b.Client(t), "OK", "SAVE")
		checkNotInFiles(t, b, words)
		noError(t, b.Stop(time.Minute))
		checkNotInFiles(t, b, words)
		noError(t, b.Start())
		noError(t, b.AwaitReady(2*time.Minute))
	}
	for _, b := range r.Nodes() {
		expect(t, b.Client(t), "planted-value", "GET", "planted-key7")
		checkNotInFiles(t, b, words)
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
func awaitKey(t *testing.T, r *testcluster.Cluster, former string) (id string) {
	t.Helper()
	for end := time.Now().Add(2 * time.Minute); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		done := 0
		for _, b := range r.Nodes() {
			info, err := b.Client(t).Info("persistence")
			if id = info["encryption_key"]; err == nil && id != former && info["encryption_older_files"] == "0" {
				done++
			}
		}
		if done == r.Size() {
			return id
		}
	}
	t.Fatal("not all files follow the first key")
	return ""
}

// checkNotInFiles fails for each file of a node that has one of the words in it.
func checkNotInFiles(t *testing.T, b *testcluster.Node, words []string) {
	t.Helper()
	files := 0
	err := filepath.WalkDir(b.Dir(), func(path string, d fs.DirEntry, err error) error {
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
		t.Errorf("%d files in %s, %v", files, b.Dir(), err)
	}
}

// gone is no error: files come and go.
func gone(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
