package cluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/datadir"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/secret"
	"github.com/cachedserver/cached/internal/test/suite"
)

// TestClusterOfPasswordsTakesASecretThatIsSet restarts its nodes one after the other with one.
func TestClusterOfPasswordsTakesASecretThatIsSet(t *testing.T) {
	suite.Extended(t)
	virtual(t, func(t *testing.T) {
		all := trio(t, Options{Passwords: rightPassword})
		fill(t, all)
		eventually(t, 20*time.Second, "the secret is required", closed(all...))
		old, next := all[0].peers.knownSecrets(), secret.New()
		for i, n := range all {
			n.Close()
			n.opts.Secrets = secret.Ring{next}
			all[i] = again(t, n, all[(i+1)%3])
			eventually(t, 30*time.Second, "three nodes", formed(3, all...))
			add(t, all, i, "during")
		}
		eventually(t, 30*time.Second, "the new secret is required", proving(next, all...))
		checkKept(t, all, 1)
		refused(t, Options{Secrets: old}, "thief", all[0])
		refused(t, Options{Passwords: rightPassword}, "password", all[1])
	})
}

// TestNodeThatWasGivenUpComesBackAfterARotation has one away while the secret changes twice.
func TestNodeThatWasGivenUpComesBackAfterARotation(t *testing.T) {
	suite.Extended(t)
	virtual(t, func(t *testing.T) {
		all := trio(t, Options{Passwords: rightPassword})
		eventually(t, 20*time.Second, "the secret is required", closed(all...))
		away := all[2]
		away.Close()
		next := ""
		rotate := func() error {
			s := secret.New()
			err := all[0].metadata.proposeMeta(t.Context(), meta.Command{Kind: meta.RotateSecret, Secret: s.Text()})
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
		eventually(t, 30*time.Second, "the status names the node that is away", func() string {
			notes := strings.Join(all[1].Status(t.Context()).Notes, "\n")
			if !strings.Contains(notes, "secret rotation is waiting for these nodes to receive the new secret: "+away.ID()+".") {
				return notes
			}
			return ""
		})
		if err := all[0].metadata.proposeMeta(t.Context(), meta.Command{Kind: meta.GiveUp, ID: away.ID()}); err != nil {
			t.Fatal(err)
		}
		changed := func() string {
			for _, n := range all[:2] {
				if r := n.peers.knownSecrets(); len(r) != 1 || r.ID() != next {
					return n.ID() + " is not through"
				}
			}
			return ""
		}
		eventually(t, 30*time.Second, "the first rotation", changed)
		if err := rotate(); err != nil {
			t.Fatal(err)
		}
		eventually(t, 30*time.Second, "the second rotation", changed)
		all[2] = again(t, away, all[0])
		eventually(t, 30*time.Second, "three nodes", formed(3, all...))
		eventually(t, 30*time.Second, "all of them know the secret", closed(all...))
		newcomer := start(t, Options{NodeID: "d", Dir: t.TempDir(), Join: []string{all[0].Addr()}, Passwords: rightPassword})
		eventually(t, 30*time.Second, "four nodes", formed(3, append(all, newcomer)...))
	})
}

// TestNewcomerThatLosesItsMetadataJoinsAgain deletes meta.db after the first start.
func TestNewcomerThatLosesItsMetadataJoinsAgain(t *testing.T) {
	for name, o := range map[string]Options{"password": {Passwords: rightPassword}, "secret": {Secrets: secret.Ring{secret.New()}}} {
		t.Run(name, func(t *testing.T) {
			virtual(t, func(t *testing.T) {
				all := trio(t, o)
				eventually(t, 20*time.Second, "the secret is required", closed(all...))
				n := all[2]
				n.Close()
				if err := os.Remove(filepath.Join(n.opts.Dir, datadir.MetaFile)); err != nil {
					t.Fatal(err)
				}
				n.opts.Join = nil // it knows its peers
				all[2] = start(t, n.opts)
				if all[2].me.Secret == "" {
					t.Error("it takes connections in the clear")
				}
				eventually(t, 30*time.Second, "three nodes", formed(3, all...))
				eventually(t, 30*time.Second, "all of them know the secret", closed(all...))
			})
		})
	}
}

// TestNodeStaysClosedWhileItReadsOfOpenTimes has a newcomer, which knows the next secret already, read
// the log of a cluster that was open before it had one.
func TestNodeStaysClosedWhileItReadsOfOpenTimes(t *testing.T) {
	for _, joined := range []bool{false, true} {
		t.Run(fmt.Sprint("joined ", joined), func(t *testing.T) {
			virtual(t, func(t *testing.T) {
				present := secret.New()
				n := start(t, Options{NodeID: "d", Dir: t.TempDir(), Join: []string{network(t).Addr("nobody")}, Secrets: secret.Ring{secret.New(), present}})
				open, closed := meta.New(), meta.New()
				open.ClusterID, closed.ClusterID, closed.Secret = "x", "x", present.ID()
				if joined {
					n.peers.secret.required.Store(true) // as joinAnswered does
				}
				n.peers.followSecret(open)
				if !joined {
					n.peers.followSecret(closed)
				}
				refused(t, Options{}, "none", n)
			})
		})
	}
}

// TestNodeThatLostItsPeersSaysTheRemedy has a folder lose all that leads back to its cluster.
func TestNodeThatLostItsPeersSaysTheRemedy(t *testing.T) {
	for name, files := range map[string][]string{"it knows who it was": {datadir.MetaFile, datadir.PeersFile}, "it does not": {datadir.MetaFile, datadir.PeersFile, datadir.IdentityFile}} {
		t.Run(name, func(t *testing.T) {
			virtual(t, func(t *testing.T) {
				all := trio(t, Options{Secrets: secret.Ring{secret.New()}})
				o := all[2].opts
				eventually(t, 20*time.Second, "the folder is written", func() string {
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
				o.Join, o.OpenBus = nil, network(t).Open
				n, err := New(o)
				if err != nil {
					t.Fatal(err)
				}
				defer n.Close()
				if err := n.open(); err != nil {
					t.Fatal(err)
				}
				if n.me.Founder {
					t.Error("it begins a cluster")
				}
				if err := n.joiner.tryJoin(); err == nil || !strings.Contains(err.Error(), "--join") {
					t.Errorf("it says %v", err)
				}
			})
		})
	}
}

// TestANodeThatEndsAtOnceKnowsItsPeers closes a node as soon as it is a member, before its first
// report.
func TestANodeThatEndsAtOnceKnowsItsPeers(t *testing.T) {
	virtual(t, func(t *testing.T) {
		a := start(t, Options{Dir: t.TempDir(), NodeID: "a"})
		b := start(t, Options{Dir: t.TempDir(), NodeID: "b", Join: []string{a.Addr()}})
		eventually(t, 20*time.Second, "b is a member", func() string {
			if !b.metadata.isMember() {
				return "not yet"
			}
			return ""
		})
		b.Close()
		if peers, err := datadir.ReadPeers(b.opts.Dir); err != nil || peers["a"] != a.Addr() {
			t.Errorf("it knows %v, %v", peers, err)
		}
	})
}
