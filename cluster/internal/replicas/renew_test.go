package replicas_test

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/cluster/datadir"
	"github.com/cachedserver/cached/cluster/internal/nodetest"
	"github.com/cachedserver/cached/internal/test/suite"
)

var oldKey, newKey = strings.Repeat("1", 64), strings.Repeat("2", 64)

// keysOf are those of a key file with these lines.
func keysOf(t *testing.T, lines ...string) *atrest.Keys {
	t.Helper()
	k, err := atrest.ParseKeys(strings.Join(lines, "\n"))
	if err != nil {
		t.Fatal(err)
	}
	return k
}

// filesOf are the files below a directory, by name.
func filesOf(t *testing.T, dir string) map[string][]byte {
	t.Helper()
	files := map[string][]byte{}
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		files[path], err = os.ReadFile(path)
		return err
	})
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // files come and go
		t.Fatal(err)
	}
	return files
}

// showing names the files of nodes that have one of these words in them.
func showing(t *testing.T, all []*nodetest.Peer, words ...string) (names []string) {
	t.Helper()
	for _, n := range all {
		for name, b := range filesOf(t, n.Opts.Dir) {
			for _, w := range words {
				if bytes.Contains(b, []byte(w)) {
					names = append(names, fmt.Sprint(name, " shows ", w))
				}
			}
		}
	}
	return names
}

// otherKeys names the files of nodes that are not encrypted with a key.
func otherKeys(t *testing.T, all []*nodetest.Peer, id string) (names []string) {
	t.Helper()
	for _, n := range all {
		keys, err := cluster.FileKeys(n.Opts.Dir)
		if err != nil || len(keys) < 2 {
			t.Fatalf("%d files in %s, %v", len(keys), n.Opts.Dir, err)
		}
		for name, got := range keys {
			if got != id {
				names = append(names, fmt.Sprintf("%s has key %q", name, got))
			}
		}
	}
	return names
}

// TestFilesFollowTheFirstKey has a cluster that keeps files in the clear get a key, then
// another one, and then none, while it runs.
func TestFilesFollowTheFirstKey(t *testing.T) {
	suite.Extended(t)
	nodetest.Virtual(t, func(t *testing.T) {
		keys := &atrest.Ring{}
		all := nodetest.Trio(t, nodetest.Fast(cluster.Options{Durable: true, BootID: "one", Passwords: nodetest.RightPassword, Keys: keys}))
		nodetest.Eventually(t, 20*time.Second, "the secret is required", nodetest.Closed(all...))
		words := []string{"kept", all[0].Peers.KnownSecrets()[0].Text()}
		nodetest.Fill(t, all)
		if got := showing(t, all, words...); len(got) < 7 {
			t.Errorf("in the clear each log, each meta.db and the first node.json show something, but: %q", got)
		}
		want, steps := 1, [][]string{{oldKey}, {newKey, oldKey}, {newKey}, {"none", newKey}, {"none"}}
		for _, step := range steps[:suite.Rounds(1, len(steps))] {
			keys.Use(keysOf(t, step...))
			nodetest.Fill(t, all)
			want++
			if step[0] != "none" {
				nodetest.Eventually(t, 20*time.Second, "no file shows anything", func() string {
					return strings.Join(showing(t, all, words...), "\n")
				})
			} else {
				nodetest.Eventually(t, 20*time.Second, "no file is encrypted", func() string {
					return strings.Join(showing(t, all, "CENC\x00\x00\x00\x01"), "\n")
				})
			}
			nodetest.Eventually(t, 20*time.Second, "all files have the first key", func() string {
				return strings.Join(otherKeys(t, all, keys.Keys().ID()), "\n")
			})
			for _, n := range all {
				n.Close()
			}
			rebooted(t, all, fmt.Sprint(want)) // so that all replicas begin with a snapshot
			nodetest.Eventually(t, 60*time.Second, "all are back", nodetest.Formed(3, all...))
			nodetest.CheckKept(t, all, want)
		}
	})
}

// TestANodeWithoutItsKeyDoesNotStart, and changes no file.
func TestANodeWithoutItsKeyDoesNotStart(t *testing.T) {
	nodetest.Virtual(t, func(t *testing.T) {
		keys := &atrest.Ring{}
		keys.Use(keysOf(t, oldKey))
		o := cluster.Options{Durable: true, Dir: t.TempDir(), NodeID: "a", Keys: keys, Passwords: nodetest.RightPassword}
		n := nodetest.Start(t, o)
		nodetest.Eventually(t, 10*time.Second, "it is a member", nodetest.Formed(1, n))
		n.Close()
		before := filesOf(t, o.Dir)
		for _, k := range []*atrest.Keys{keysOf(t, newKey), keysOf(t, "none")} {
			keys.Use(k)
			o.Machine = nodetest.NewToy()
			if _, err := cluster.New(o); !errors.Is(err, atrest.ErrKey) {
				t.Errorf("New: %v", err)
			}
		}
		after := filesOf(t, o.Dir)
		for name, b := range before {
			if filepath.Base(name) != datadir.MetaFile && !bytes.Equal(after[name], b) { // bbolt may write its own pages
				t.Errorf("%s has changed", name)
			}
		}
		if len(after) != len(before) {
			t.Errorf("there were %d files, and are %d", len(before), len(after))
		}
		keys.Use(keysOf(t, newKey, oldKey))
		n = nodetest.Start(t, n.Opts)
		nodetest.Eventually(t, 10*time.Second, "it is back", nodetest.Formed(1, n))
	})
}
