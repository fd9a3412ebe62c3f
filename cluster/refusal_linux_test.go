package cluster_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/datadir"
	"github.com/cachedserver/cached/cluster/internal/nodetest"
)

func TestRefusedStartSetsNoFileAside(t *testing.T) {
	nodetest.Virtual(t, func(t *testing.T) {
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		all := []*nodetest.Peer{nodetest.Start(t, cluster.Options{Durable: true, Dir: t.TempDir(), Replicas: 1})}
		nodetest.Eventually(t, 20*time.Second, "one node", nodetest.Formed(1, all...))
		nodetest.Fill(t, all)
		o := all[0].Opts
		check(all[0].Close())

		// start fails if the system refuses a file. meanwhile runs after the files have been checked.
		start := func(meanwhile func()) error {
			n, err := cluster.New(o)
			if err != nil {
				return err
			}
			meanwhile()
			defer n.Close()
			return n.Start()
		}

		// Unlike a missing permission, a loop of symbolic links stops root too.
		refuse := func(name string) (undo func()) {
			path, kept := filepath.Join(o.Dir, name), filepath.Join(t.TempDir(), "kept")
			check(errors.Join(os.Rename(path, kept), os.Symlink(path, path)))
			return func() { check(errors.Join(os.Remove(path), os.Rename(kept, path))) }
		}
		wantAside := func(name string, want ...string) {
			t.Helper()
			if got, _ := filepath.Glob(filepath.Join(o.Dir, "*.was*")); !slices.Equal(got, want) {
				t.Fatalf("after %s was refused, these files are set aside: %q", name, got)
			}
		}

		for _, name := range []string{"meta.db", "snapshots", "wal/lineage", "wal/log", "wal/log/0000000000000001.wal"} {
			undo := refuse(name)
			if err := start(func() {}); !datadir.Refused(err) {
				t.Errorf("%s: the start returned %v", name, err)
			}
			wantAside(name)
			undo()
		}

		old := filepath.Join(o.Dir, "wal.was")
		check(os.MkdirAll(filepath.Join(old, "log"), 0o700))
		refuse("wal.was/log")
		if err := start(func() {}); !datadir.Refused(err) {
			t.Errorf("old WAL: the start returned %v", err)
		}
		wantAside("an old WAL", old)
		check(os.RemoveAll(old))

		var undo func()
		if err := start(func() { undo = refuse("meta.db") }); !datadir.Refused(err) {
			t.Errorf("meta.db, after its check: the start returned %v", err)
		}
		undo()

		check(os.WriteFile(filepath.Join(o.Dir, "peers.json"), []byte("{}"), 0o600))
		refuse("peers.json")
		all[0] = nodetest.Start(t, o)
		wantAside("a write to meta.db or a read of peers.json")
		nodetest.CheckKept(t, all, 1)
	})
}

func TestNodesCountTheMembersOnTheirDisk(t *testing.T) {
	nodetest.Virtual(t, func(t *testing.T) {
		all := nodetest.Trio(t, cluster.Options{Durable: true, BootID: "one machine"})
		join := []string{all[0].Addr()}
		all = append(all,
			nodetest.Start(t, cluster.Options{Durable: true, BootID: "another machine", Dir: t.TempDir(), Join: join}),
			nodetest.Start(t, cluster.Options{BootID: "one machine", Dir: t.TempDir(), Join: join}))
		nodetest.Eventually(t, time.Minute, "five nodes", nodetest.Formed(3, all...))

		for i, want := range []int{3, 3, 3, 1, 1} {
			if got := all[i].DiskSharers(); got != want {
				t.Errorf("node %d counts %d nodes on its disk, want %d", i, got, want)
			}
		}
	})
}
