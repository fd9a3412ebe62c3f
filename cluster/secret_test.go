package cluster

import (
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

// proving says why not all of them require the cluster's secret.
func proving(s *secret.Secret, all ...*peer) func() string {
	return func() string {
		for _, n := range all {
			if got := n.Meta().Secret; got != s.ID() {
				return n.ID() + " has in its metadata: " + got
			}
			store := n.metadata.diskStore()
			if noted, err := store.SecretID(); err != nil || noted != s.ID() {
				return n.ID() + " has not noted it"
			}
		}
		return ""
	}
}

// refused checks that a node with these options does not get into the cluster of a member.
func refused(t *testing.T, o Options, id string, member *peer) {
	t.Helper()
	before := member.proc.Bus().Stats().Refused
	o.NodeID, o.Dir, o.Join = id, t.TempDir(), []string{member.Addr()}
	stranger := start(t, o)
	eventually(t, 20*time.Second, "a refusal", func() string {
		if member.proc.Bus().Stats().Refused < before+3 {
			return "it was not refused three times yet"
		}
		return ""
	})
	if stranger.metadata.isMember() || member.Meta().Nodes[id] != nil {
		t.Errorf("%s is a member", id)
	}
	stranger.Close()
}

// password is that of one user, on a node that knows it.
type password struct{ user, digest string }

var (
	rightPassword = password{"default", "right"}
	wrongPassword = password{"default", "wrong"}
	proofs        = map[password]*secret.Secret{
		rightPassword: secret.OfPassword("default", "right"), wrongPassword: secret.OfPassword("default", "wrong"),
	}
)

func (p password) Own() (string, *secret.Secret) { return p.user, proofs[p] }

func (p password) Of(user string) []*secret.Secret {
	if user != p.user {
		return nil
	}
	return []*secret.Secret{proofs[p]}
}

// closed says why not all of them require a secret that the cluster made itself.
func closed(all ...*peer) func() string {
	return func() string {
		known := all[0].peers.knownSecrets()
		if known == nil {
			return "there is no secret yet"
		}
		return proving(known[0], all...)()
	}
}

func TestPasswordLetsNodesIn(t *testing.T) {
	virtual(t, func(t *testing.T) {
		all := trio(t, Options{Passwords: rightPassword})
		eventually(t, 20*time.Second, "the secret is required", closed(all...))
		refused(t, Options{Passwords: wrongPassword}, "wrong", all[0])
		refused(t, Options{}, "none", all[1])
		for i, n := range all { // a restart needs no other node to tell the secret
			n.Close()
			all[i] = again(t, n, all[(i+1)%3])
			eventually(t, 30*time.Second, "three nodes", formed(3, all...))
		}
		all = append(all, start(t, Options{NodeID: "d", Dir: t.TempDir(), Join: []string{all[0].Addr()}, Passwords: rightPassword}))
		eventually(t, 30*time.Second, "four nodes", formed(3, all...))
	})
}

// TestOldClusterClosesItself upgrades the nodes of an open cluster that have a password.
func TestOldClusterClosesItself(t *testing.T) {
	suite.Long(t)
	virtual(t, func(t *testing.T) {
		all := trio(t, Options{Protocol: meta.FeaturePrefixes})
		fill(t, all)
		for i, n := range all {
			n.Close()
			n.opts.Protocol, n.opts.Passwords = 0, rightPassword
			all[i] = again(t, n, all[(i+1)%3])
			eventually(t, 30*time.Second, "three nodes", formed(3, all...))
			add(t, all, i, "during")
		}
		eventually(t, 30*time.Second, "the secret is required", closed(all...))
		checkKept(t, all, 1)
		refused(t, Options{}, "late", all[0])
	})
}

// TestNewcomerInAClusterHalfWay joins with the secret while only one of three nodes knows it.
func TestNewcomerInAClusterHalfWay(t *testing.T) {
	suite.Extended(t)
	virtual(t, func(t *testing.T) {
		s := secret.New()
		all := trio(t, Options{})
		n := all[1]
		n.Close()
		n.opts.Secrets = secret.Ring{s}
		all[1] = again(t, n, all[0])
		eventually(t, 30*time.Second, "three nodes", formed(3, all...))
		all = append(all, start(t, Options{NodeID: "d", Dir: t.TempDir(), Join: []string{all[1].Addr()}, Secrets: secret.Ring{s}}))
		eventually(t, 30*time.Second, "four nodes", formed(3, all...))
	})
}

// TestEarlyRestartStaysClosed restarts a node before its cluster is complete.
func TestEarlyRestartStaysClosed(t *testing.T) {
	suite.Extended(t)
	virtual(t, func(t *testing.T) {
		net, s := network(t), secret.New()
		o := Options{Join: []string{net.Addr("a"), net.Addr("b"), net.Addr("c")}, BootstrapExpect: 3, Secrets: secret.Ring{s}}
		var all []*peer
		for _, id := range []string{"a", "b", "c"} {
			o.NodeID, o.Dir = id, t.TempDir()
			all = append(all, start(t, o))
		}
		eventually(t, 30*time.Second, "the cluster begins", func() string {
			if all[0].proc.Bus().ClusterID() == "" {
				return "it does not"
			}
			return ""
		})
		all[2].Close()
		all[0].Close()
		all[0] = again(t, all[0], all[1])
		refused(t, Options{}, "none", all[0])
	})
}

// TestLostFileLeavesTheNodeClosed deletes one of the two files that know of the secret.
func TestLostFileLeavesTheNodeClosed(t *testing.T) {
	for _, file := range []string{datadir.IdentityFile, datadir.MetaFile} {
		t.Run(file, func(t *testing.T) {
			virtual(t, func(t *testing.T) {
				all := trio(t, Options{Secrets: secret.Ring{secret.New()}})
				eventually(t, 20*time.Second, "the secret is required", proving(all[0].options.Secrets[0], all...))
				for _, n := range all {
					n.Close()
				}
				all[0] = again(t, all[0], all[1]) // it notes in both files what one of them had
				all[0].Close()
				if err := os.Remove(filepath.Join(all[0].opts.Dir, file)); err != nil {
					t.Fatal(err)
				}
				refused(t, Options{}, "none", again(t, all[0], all[1]))
			})
		})
	}
}

func TestNodesTakeANewSecretTogether(t *testing.T) {
	suite.Extended(t)
	virtual(t, func(t *testing.T) {
		all := trio(t, Options{Secrets: secret.Ring{secret.New()}, Durable: true, Sync: "always"})
		fill(t, all)
		next := secret.New()
		for _, n := range all {
			n.Close()
		}
		for i, n := range all {
			n.opts.Secrets = secret.Ring{next}
			all[i] = again(t, n, all[(i+1)%3])
		}
		eventually(t, 60*time.Second, "three nodes", formed(3, all...))
		eventually(t, 20*time.Second, "the new secret is required", proving(next, all...))
		checkKept(t, all, 1)
	})
}

// TestSecretIsRotatedWhileNodesRun changes the cluster's own secret, and one that was set.
func TestSecretIsRotatedWhileNodesRun(t *testing.T) {
	t.Run("its own", func(t *testing.T) {
		virtual(t, func(t *testing.T) {
			all := trio(t, Options{Passwords: rightPassword})
			eventually(t, 20*time.Second, "the secret is required", closed(all...))
			old := all[0].peers.knownSecrets()
			if err := all[1].metadata.proposeMeta(t.Context(), meta.Command{Kind: meta.RotateSecret, Secret: secret.New().Text()}); err != nil {
				t.Fatal(err)
			}
			eventually(t, 30*time.Second, "another secret is required", func() string {
				for _, n := range all {
					if r := n.peers.knownSecrets(); len(r) != 1 || r.ID() == old.ID() || n.Meta().Secret != r.ID() {
						return n.ID() + " is not through"
					}
				}
				return ""
			})
			add(t, all, 1, "after")
			refused(t, Options{Secrets: old}, "thief", all[0])
			all[2].Close()
			all[2] = again(t, all[2], all[0])
			eventually(t, 30*time.Second, "three nodes", formed(3, all...))
		})
	})
	t.Run("a set one", func(t *testing.T) {
		virtual(t, func(t *testing.T) {
			old, next := secret.New(), secret.New()
			all := trio(t, Options{Secrets: secret.Ring{old}})
			eventually(t, 20*time.Second, "the secret is required", proving(old, all...))
			if err := all[0].SetSecrets(secret.Ring{next}); err == nil {
				t.Error("a node gives up the secret that the others prove")
			}
			for _, r := range []secret.Ring{{next, old}, {next}} {
				for _, n := range all {
					if err := n.SetSecrets(r); err != nil {
						t.Fatal(err)
					}
					add(t, all, 1, "during")
				}
				eventually(t, 20*time.Second, "the new secret is required", proving(next, all...))
			}
			refused(t, Options{Secrets: secret.Ring{old}}, "thief", all[0])
		})
	})
}

func TestNodesWithPasswordsBeginTogether(t *testing.T) {
	suite.Extended(t)
	virtual(t, func(t *testing.T) {
		net := network(t)
		list := []string{net.Addr("a"), net.Addr("b"), net.Addr("c")}
		var all []*peer
		for _, id := range []string{"a", "b", "c"} {
			all = append(all, start(t, Options{NodeID: id, Dir: t.TempDir(), Join: list, BootstrapExpect: 3, Passwords: rightPassword}))
		}
		eventually(t, 30*time.Second, "three nodes", formed(3, all...))
		eventually(t, 30*time.Second, "the secret is required", closed(all...))
	})
}

func TestSecretKeepsStrangersOut(t *testing.T) {
	suite.Extended(t)
	virtual(t, func(t *testing.T) {
		s := secret.New()
		all := trio(t, Options{Secrets: secret.Ring{s}})
		eventually(t, 20*time.Second, "the secret is required", proving(s, all...))
		refused(t, Options{Secrets: secret.Ring{secret.New()}}, "other", all[0])
		refused(t, Options{}, "none", all[1])
		all[2].Close()
		all[2] = again(t, all[2], all[0])
		eventually(t, 20*time.Second, "three nodes again", formed(3, all...))
		all[2].Close()
		o := all[2].opts
		o.Secrets = nil
		n, err := New(o)
		if err == nil {
			err = n.Start()
		}
		if err == nil || !strings.Contains(err.Error(), "cluster-secret") {
			t.Errorf("a member without the secret: %v", err)
		}
	})
}

// TestSecretComesNodeByNode restarts the nodes of an open cluster with a secret.
func TestSecretComesNodeByNode(t *testing.T) {
	suite.Extended(t)
	virtual(t, func(t *testing.T) {
		s := secret.New()
		all := trio(t, Options{})
		fill(t, all)
		for i, n := range all {
			if got := n.Meta().Secret; got != "" {
				t.Errorf("%s is required already: %s", got, n.ID())
			}
			n.Close()
			n.opts.Secrets = secret.Ring{s}
			all[i] = again(t, n, all[(i+1)%3])
			eventually(t, 30*time.Second, "three nodes", formed(3, all...))
			add(t, all, i, "during")
		}
		eventually(t, 20*time.Second, "the secret is required", proving(s, all...))
		checkKept(t, all, 1)
		refused(t, Options{}, "late", all[0])
	})
}
