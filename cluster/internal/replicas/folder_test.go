package replicas_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/cluster/datadir"
	"github.com/cachedserver/cached/cluster/internal/nodetest"
	"github.com/cachedserver/cached/cluster/internal/replicas"
	"github.com/cachedserver/cached/cluster/wal"
	"github.com/cachedserver/cached/internal/test/suite"
)

// logged keeps a node's log.
type logged struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *logged) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

// remedies are the lines that say what to do.
func (l *logged) remedies() (lines []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for line := range strings.Lines(l.b.String()) {
		if strings.Contains(line, "remedy=") && !strings.Contains(line, "replicas while some nodes are unreachable") { // the planner's
			lines = append(lines, line)
		}
	}
	return lines
}

func copyDir(t *testing.T, from, to string) {
	t.Helper()
	if err := os.CopyFS(to, os.DirFS(from)); err != nil {
		t.Fatal(err)
	}
}

// part is something in a node's dir that may get lost on its own.
type part struct {
	name  string
	files []string // patterns
}

var folderParts = []part{
	{"log segments", []string{"wal/log/*.wal"}},
	{"snapshots", []string{"wal/log/snapshots-*/*.snap"}},
	{"meta.db", []string{"meta.db"}},
	{"node.json", []string{"node.json"}},
	{"peers.json", []string{"peers.json"}},
}

// harm does something to the files of a part; old and foreign are folders with the same files.
func (p part) harm(t *testing.T, dir, how, old, foreign string) {
	t.Helper()
	for _, pattern := range p.files {
		files, _ := filepath.Glob(filepath.Join(dir, pattern))
		for _, f := range files {
			name, _ := filepath.Rel(dir, f)
			var err error
			switch how {
			case "missing":
				err = os.Remove(f)
			case "cut short":
				info, _ := os.Stat(f)
				err = os.Truncate(f, info.Size()/3)
			case "damaged":
				b, _ := os.ReadFile(f)
				for i := len(b) / 3; i < len(b)/3+len(b)/4; i++ {
					b[i] ^= 0x5a
				}
				err = os.WriteFile(f, b, 0o600)
			case "old", "another's":
				from := map[string]string{"old": old, "another's": foreign}[how]
				b, missing := os.ReadFile(filepath.Join(from, name))
				if missing != nil { // the other has more or fewer of them
					err = os.Remove(f)
				} else {
					err = os.WriteFile(f, b, 0o600)
				}
			}
			if err != nil {
				t.Fatal(err)
			}
		}
	}
}

// TestFilesThatDoNotFit has one node of three come back with files that are missing, cut short,
// damaged, old or another node's, alone and in pairs: it says so once for each, with the
// remedy, is filled by the others, and nothing that was acknowledged is lost.
func TestFilesThatDoNotFit(t *testing.T) {
	suite.Extended(t)
	checkFilesThatDoNotFit(t, nil, suite.Rounds(1, len(harms)), suite.Rounds(1, len(folderParts)))
}

// TestEncryptedFilesThatDoNotFit does the same with encrypted files.
func TestEncryptedFilesThatDoNotFit(t *testing.T) {
	suite.Long(t)
	keys := &atrest.Ring{}
	keys.Use(keysOf(t, oldKey))
	checkFilesThatDoNotFit(t, keys, len(harms), len(folderParts))
}

// harms are what may have happened to files.
var harms = []string{"missing", "damaged", "old", "cut short", "another's"}

// checkFilesThatDoNotFit harms each part of a folder, in so many ways: alone, and together with
// those that follow it, up to so many parts.
func checkFilesThatDoNotFit(t *testing.T, keys *atrest.Ring, ways, parts int) {
	nodetest.Virtual(t, func(t *testing.T) {
		all := nodetest.Trio(t, nodetest.Fast(cluster.Options{Durable: true, BootID: "one", DeadAfter: time.Minute, Keys: keys}))
		nodetest.Fill(t, all)
		for _, n := range all {
			n.Close()
		}
		rebooted(t, all, "two") // so that all replicas begin with a snapshot
		nodetest.Eventually(t, 60*time.Second, "all are back", nodetest.Formed(3, all...))
		old, want, lost := t.TempDir(), 1, len(all[0].Meta().Lost)
		all[2].Close()
		copyDir(t, all[2].Opts.Dir, old)
		all[2] = nodetest.Again(t, all[2], all[0])
		nodetest.Eventually(t, 30*time.Second, "c is back", nodetest.Formed(3, all...))
		for way := range ways {
			for i, p := range folderParts {
				how := harms[(way+i)%len(harms)]
				for _, q := range folderParts[i:min(i+parts, len(folderParts))] {
					what := fmt.Sprintf("%s and %s %s", p.name, q.name, how)
					nodetest.Fill(t, all)
					want++
					dir := all[2].Opts.Dir
					nodetest.Eventually(t, 10*time.Second, "the peers are noted", func() string {
						if _, err := datadir.ReadPeers(dir); err != nil {
							return err.Error()
						}
						return ""
					})
					all[2].Close()
					p.harm(t, dir, how, old, all[1].Opts.Dir)
					if q.name != p.name {
						q.harm(t, dir, how, old, all[1].Opts.Dir)
					}
					said := &logged{}
					all[2].Opts.Logger = slog.New(slog.NewTextHandler(said, nil))
					all[2] = nodetest.Again(t, all[2], all[0])
					nodetest.Eventually(t, 30*time.Second, what+": c is back", nodetest.Formed(3, all[0], all[1], all[2]))
					nodetest.CheckKept(t, all, want)
					least := 1
					if p.name == "peers.json" && how == "old" { // as good as a new one
						least = 0
					}
					if n := len(said.remedies()); n < least || n > 2 {
						t.Errorf("%s: %d lines with a remedy:\n%s", what, n, strings.Join(said.remedies(), ""))
					}
					if all := all[0].Meta().Lost; len(all) != lost {
						t.Fatalf("%s: partitions were recreated: %+v", what, all[lost:])
					}
				}
			}
		}
	})
}

// lone starts a node that is a cluster by itself, and keeps its log.
func lone(t *testing.T, o cluster.Options) (*nodetest.Peer, *logged) {
	t.Helper()
	said := &logged{}
	o.Logger = slog.New(slog.NewTextHandler(said, nil))
	return nodetest.Start(t, o), said
}

// TestALostLogIsNotBegunEmpty: the only node of a cluster lost its log. It serves nothing until
// a person has decided; one that was cut short is continued from as far as it goes.
func TestALostLogIsNotBegunEmpty(t *testing.T) {
	suite.Extended(t)
	nodetest.Virtual(t, func(t *testing.T) {
		for _, how := range []string{"missing", "cut short"} {
			a, _ := lone(t, nodetest.Fast(cluster.Options{Durable: true, Sync: "always", Dir: t.TempDir(), NodeID: "a"}))
			nodetest.Eventually(t, 20*time.Second, "one node", nodetest.Formed(1, a))
			nodetest.Fill(t, []*nodetest.Peer{a})
			a.Close()
			segments, _ := filepath.Glob(filepath.Join(a.Opts.Dir, "wal/log/*.wal"))
			info, err := os.Stat(segments[0])
			if err != nil || len(segments) != 1 {
				t.Fatal(err, segments)
			}
			if how == "missing" {
				err = os.Remove(segments[0])
			} else {
				err = os.Truncate(segments[0], info.Size()-20)
			}
			if err != nil {
				t.Fatal(err)
			}
			b, said := lone(t, a.Opts)
			if n := len(said.remedies()); n != 1 {
				t.Errorf("%s: %d lines with a remedy", how, n)
			}
			if how == "cut short" {
				nodetest.Eventually(t, 30*time.Second, "it goes on from what is left", nodetest.Formed(1, b))
				if got := nodetest.Read(t, []*nodetest.Peer{b}, 0, "kept"); got != 1 {
					t.Errorf("%d of 1 is left", got)
				}
				continue
			}
			time.Sleep(leaderlessForTests)
			if ready, _ := b.Ready(); ready || b.Meta().Partitions[0].Epoch != 1 {
				t.Errorf("the partitions were begun empty, epoch %d, ready: %v", b.Meta().Partitions[0].Epoch, ready)
			}
			if p := b.Status(t.Context()).Problems[0]; !strings.Contains(p.Remedy, "delete its "+replicas.RecoverableDir) {
				t.Errorf("status advises %q", p.Remedy)
			}
			b.Close()
			if err := os.RemoveAll(filepath.Join(a.Opts.Dir, replicas.RecoverableDir)); err != nil { // the decision
				t.Fatal(err)
			}
			c, _ := lone(t, a.Opts)
			nodetest.Eventually(t, 30*time.Second, "it begins empty", nodetest.Formed(1, c))
			c.Close()
		}
	})
}

// leaderlessForTests is longer than a partition has no leader before it is recreated.
const leaderlessForTests = 10 * time.Second

// TestAStartInMemoryDeletesNoLog: one start without appendonly, then one with it.
func TestAStartInMemoryDeletesNoLog(t *testing.T) {
	nodetest.Virtual(t, func(t *testing.T) {
		o := nodetest.Fast(cluster.Options{Durable: true, Sync: "always", Dir: t.TempDir(), NodeID: "a"})
		for i, durable := range []bool{true, false, true} {
			o.Durable = durable
			a, said := lone(t, o)
			nodetest.Eventually(t, 30*time.Second, "one node", nodetest.Formed(1, a))
			if i == 0 {
				nodetest.Fill(t, []*nodetest.Peer{a})
			} else if lines := said.remedies(); len(lines) != 1 || !strings.Contains(lines[0], datadir.WALDir) {
				t.Errorf("start %d says %q", i, lines)
			}
			if i == 2 {
				nodetest.Eventually(t, 10*time.Second, "it is told that the log is kept", func() string {
					if a.Replicas.OldWALs() > 0 {
						return "not yet"
					}
					return ""
				})
			}
			a.Close()
		}
		w, err := wal.Open(wal.Options{Dir: filepath.Join(o.Dir, replicas.RecoverableDir, "log"), Sync: wal.Never})
		if err != nil {
			t.Fatal(err)
		}
		defer w.Close()
		for _, k := range w.Keys() {
			if _, last, err := replicas.RecoverableLog(w, k).End(); k.Group != replicas.SealGroup && (err != nil || last < 2) {
				t.Errorf("partition %d: %d entries are left, %v", k.Group-1, last, err)
			}
		}
	})
}

// TestAnOldCopyOfAFolderIsNoReplica: a node's whole folder is put back as it was before its last start.
func TestAnOldCopyOfAFolderIsNoReplica(t *testing.T) {
	suite.Extended(t)
	nodetest.Virtual(t, func(t *testing.T) {
		all := nodetest.Trio(t, nodetest.Fast(cluster.Options{Durable: true, Sync: "always", DeadAfter: time.Minute}))
		all[2].Close()
		old := t.TempDir()
		copyDir(t, all[2].Opts.Dir, old)
		all[2] = nodetest.Again(t, all[2], all[0])
		nodetest.Eventually(t, 30*time.Second, "c is back", nodetest.Formed(3, all...))
		nodetest.Fill(t, all)
		lineage, disk := all[2].Proc.Lineage(), all[2].Proc.Identity().Disk
		all[2].Close()
		all[2].Opts.Dir = old
		all[2] = nodetest.Again(t, all[2], all[0])
		if all[2].Proc.Lineage() == lineage || all[2].Proc.Identity().Disk == disk {
			t.Error("it comes back as what it was later")
		}
		nodetest.Eventually(t, 30*time.Second, "c is filled", nodetest.Formed(3, all...))
		nodetest.CheckKept(t, all, 1)
	})
}

// TestANodeWithoutIdentityBootstrapsNoCluster has the first node of a cluster, which was started without
// a join list, lose all that tells who it was.
func TestANodeWithoutIdentityBootstrapsNoCluster(t *testing.T) {
	suite.Extended(t)
	nodetest.Virtual(t, func(t *testing.T) {
		all := nodetest.Trio(t, nodetest.Fast(cluster.Options{Durable: true, Sync: "always", DeadAfter: 3 * time.Second}))
		nodetest.Fill(t, all)
		id := all[0].Meta().ClusterID
		nodetest.Eventually(t, 10*time.Second, "it knows its peers", func() string {
			if !all[0].Peers.Book().HasSaved() {
				return "not yet"
			}
			return ""
		})
		all[0].Close()
		for _, name := range []string{datadir.IdentityFile, datadir.MetaFile} {
			if err := os.Remove(filepath.Join(all[0].Opts.Dir, name)); err != nil {
				t.Fatal(err)
			}
		}
		o := all[0].Opts
		o.NodeID = "new"
		all[0], _ = lone(t, o)
		nodetest.Eventually(t, 60*time.Second, "it joins as a new node", nodetest.Formed(3, all...))
		if all[0].Meta().ClusterID != id {
			t.Error("it began a cluster")
		}
		nodetest.CheckKept(t, all, 1)
	})
}
