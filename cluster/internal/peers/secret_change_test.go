package peers_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/datadir"
	"github.com/cachedserver/cached/cluster/internal/nodetest"
	"github.com/cachedserver/cached/cluster/internal/wire"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/secret"
	"github.com/cachedserver/cached/internal/test/suite"
)

// TestClusterOfPasswordsTakesASecretThatIsSet restarts its nodes one after the other with one.
func TestClusterOfPasswordsTakesASecretThatIsSet(t *testing.T) {
	suite.Extended(t)
	nodetest.Virtual(t, func(t *testing.T) {
		all := nodetest.Trio(t, cluster.Options{Passwords: nodetest.RightPassword})
		nodetest.Fill(t, all)
		nodetest.Eventually(t, 20*time.Second, "the secret is required", nodetest.Closed(all...))
		old, next := all[0].Peers.KnownSecrets(), secret.New()
		for i, n := range all {
			n.Close()
			n.Opts.Secrets = secret.Ring{next}
			all[i] = nodetest.Again(t, n, all[(i+1)%3])
			nodetest.Eventually(t, 30*time.Second, "three nodes", nodetest.Formed(3, all...))
			nodetest.Add(t, all, i, "during")
		}
		nodetest.Eventually(t, 30*time.Second, "the new secret is required", nodetest.Proving(next, all...))
		nodetest.CheckKept(t, all, 1)
		refused(t, cluster.Options{Secrets: old}, "thief", all[0])
		refused(t, cluster.Options{Passwords: nodetest.RightPassword}, "password", all[1])
	})
}

// TestNodeThatWasGivenUpComesBackAfterARotation has one away while the secret changes twice.
func TestNodeThatWasGivenUpComesBackAfterARotation(t *testing.T) {
	suite.Extended(t)
	nodetest.Virtual(t, func(t *testing.T) {
		all := nodetest.Trio(t, cluster.Options{Passwords: nodetest.RightPassword})
		nodetest.Eventually(t, 20*time.Second, "the secret is required", nodetest.Closed(all...))
		away := all[2]
		away.Close()
		next := ""
		rotate := func() error {
			s := secret.New()
			err := all[0].Metadata.CommitMeta(t.Context(), meta.Command{Kind: meta.RotateSecret, Secret: s.Text()})
			if err == nil {
				next = s.ID()
			}
			return err
		}
		if err := rotate(); err != nil {
			t.Fatal(err)
		}
		if err := rotate(); err == nil {
			t.Error("a second rotation begins before all nodes know the first secret")
		}
		nodetest.Eventually(t, 30*time.Second, "the status names the node that is away", func() string {
			notes := strings.Join(all[1].Status(t.Context()).Notes, "\n")
			if !strings.Contains(notes, "secret rotation is waiting for these nodes to receive the new secret: "+away.ID()+".") {
				return notes
			}
			return ""
		})
		if err := all[0].Metadata.CommitMeta(t.Context(), meta.Command{Kind: meta.GiveUp, ID: away.ID()}); err != nil {
			t.Fatal(err)
		}
		changed := func() string {
			for _, n := range all[:2] {
				if r := n.Peers.KnownSecrets(); len(r) != 1 || r.ID() != next {
					return n.ID() + " is not through"
				}
			}
			return ""
		}
		nodetest.Eventually(t, 30*time.Second, "the first rotation", changed)
		if err := rotate(); err != nil {
			t.Fatal(err)
		}
		nodetest.Eventually(t, 30*time.Second, "the second rotation", changed)
		all[2] = nodetest.Again(t, away, all[0])
		nodetest.Eventually(t, 30*time.Second, "three nodes", nodetest.Formed(3, all...))
		nodetest.Eventually(t, 30*time.Second, "all of them know the secret", nodetest.Closed(all...))
		newcomer := nodetest.Start(t, cluster.Options{NodeID: "d", Dir: t.TempDir(), Join: []string{all[0].Addr()}, Passwords: nodetest.RightPassword})
		nodetest.Eventually(t, 30*time.Second, "four nodes", nodetest.Formed(3, append(all, newcomer)...))
	})
}

// TestNewcomerThatLosesItsMetadataJoinsAgain deletes meta.db after the first start.
func TestNewcomerThatLosesItsMetadataJoinsAgain(t *testing.T) {
	for name, o := range map[string]cluster.Options{"password": {Passwords: nodetest.RightPassword}, "secret": {Secrets: secret.Ring{secret.New()}}} {
		t.Run(name, func(t *testing.T) {
			nodetest.Virtual(t, func(t *testing.T) {
				all := nodetest.Trio(t, o)
				nodetest.Eventually(t, 20*time.Second, "the secret is required", nodetest.Closed(all...))
				n := all[2]
				n.Close()
				if err := os.Remove(filepath.Join(n.Opts.Dir, datadir.MetaFile)); err != nil {
					t.Fatal(err)
				}
				n.Opts.Join = nil // it knows its peers
				all[2] = nodetest.Start(t, n.Opts)
				if all[2].Proc.Identity().Secret == "" {
					t.Error("it takes connections in the clear")
				}
				nodetest.Eventually(t, 30*time.Second, "three nodes", nodetest.Formed(3, all...))
				nodetest.Eventually(t, 30*time.Second, "all of them know the secret", nodetest.Closed(all...))
			})
		})
	}
}

// TestNodeStaysClosedWhileItReadsOfOpenTimes has a newcomer, which knows the next secret already, read
// the log of a cluster that was open before it had one.
func TestNodeStaysClosedWhileItReadsOfOpenTimes(t *testing.T) {
	for _, joined := range []bool{false, true} {
		t.Run(fmt.Sprint("joined ", joined), func(t *testing.T) {
			nodetest.Virtual(t, func(t *testing.T) {
				present := secret.New()
				n := nodetest.Start(t, cluster.Options{NodeID: "d", Dir: t.TempDir(), Join: []string{nodetest.Network(t).Addr("nobody")}, Secrets: secret.Ring{secret.New(), present}})
				open, closed := meta.New(), meta.New()
				open.ClusterID, closed.ClusterID, closed.Secret = "x", "x", present.ID()
				if joined {
					n.Peers.MarkSecretRequired() // as joinAnswered does
				}
				n.Peers.FollowSecret(open)
				if !joined {
					n.Peers.FollowSecret(closed)
				}
				refused(t, cluster.Options{}, "none", n)
			})
		})
	}
}

// TestNodeThatLostItsPeersSaysTheRemedy has a folder lose all that leads back to its cluster.
func TestNodeThatLostItsPeersSaysTheRemedy(t *testing.T) {
	for name, files := range map[string][]string{"it knows who it was": {datadir.MetaFile, datadir.PeersFile}, "it does not": {datadir.MetaFile, datadir.PeersFile, datadir.IdentityFile}} {
		t.Run(name, func(t *testing.T) {
			nodetest.Virtual(t, func(t *testing.T) {
				all := nodetest.Trio(t, cluster.Options{Secrets: secret.Ring{secret.New()}})
				o := all[2].Opts
				nodetest.Eventually(t, 20*time.Second, "the folder is written", func() string {
					if _, err := os.Stat(filepath.Join(o.Dir, datadir.ProgressFile)); err != nil {
						return err.Error()
					}
					return ""
				})
				all[2].Close()
				for _, f := range files {
					if err := os.Remove(filepath.Join(o.Dir, f)); err != nil && !errors.Is(err, os.ErrNotExist) {
						t.Fatal(err)
					}
				}
				log, err := os.Create(filepath.Join(t.TempDir(), "log"))
				if err != nil {
					t.Fatal(err)
				}
				defer log.Close()
				o.Join, o.Logger = nil, slog.New(slog.NewTextHandler(log, nil))
				n := nodetest.Start(t, o)
				time.Sleep(5 * wire.JoinTimeout)
				n.Close()
				said, err := os.ReadFile(log.Name())
				if err != nil {
					t.Fatal(err)
				}
				if bytes.Contains(said, []byte("bootstrapping a new cluster")) || n.Proc.Identity().Founder {
					t.Error("it begins a cluster")
				}
				if first := regexp.MustCompile("cannot join the cluster yet.*").FindString(string(said)); !strings.Contains(first, "--join") {
					t.Errorf("it says %q", first)
				}
			})
		})
	}
}

// TestANodeThatEndsAtOnceKnowsItsPeers closes a node as soon as it is a member, before its first
// report.
func TestANodeThatEndsAtOnceKnowsItsPeers(t *testing.T) {
	nodetest.Virtual(t, func(t *testing.T) {
		a := nodetest.Start(t, cluster.Options{Dir: t.TempDir(), NodeID: "a"})
		b := nodetest.Start(t, cluster.Options{Dir: t.TempDir(), NodeID: "b", Join: []string{a.Addr()}})
		nodetest.Eventually(t, 20*time.Second, "b is a member", func() string {
			if !b.Metadata.IsMember() {
				return "not yet"
			}
			return ""
		})
		b.Close()
		if peers, err := datadir.ReadPeers(b.Opts.Dir); err != nil || peers["a"] != a.Addr() {
			t.Errorf("it knows %v, %v", peers, err)
		}
	})
}
