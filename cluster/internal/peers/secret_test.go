package peers_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/datadir"
	"github.com/cachedserver/cached/cluster/internal/nodetest"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/secret"
	"github.com/cachedserver/cached/internal/test/suite"
)

// refused checks that a node with these options does not get into the cluster of a member.
func refused(t *testing.T, o cluster.Options, id string, member *nodetest.Peer) {
	t.Helper()
	before := member.Proc.Bus().Stats().Refused
	o.NodeID, o.Dir, o.Join = id, t.TempDir(), []string{member.Addr()}
	stranger := nodetest.Start(t, o)
	nodetest.Eventually(t, 20*time.Second, "a refusal", func() string {
		if member.Proc.Bus().Stats().Refused < before+3 {
			return "it was not refused three times yet"
		}
		return ""
	})
	if stranger.Metadata.IsMember() || member.Meta().Nodes[id] != nil {
		t.Errorf("%s is a member", id)
	}
	stranger.Close()
}

func TestPasswordLetsNodesIn(t *testing.T) {
	nodetest.Virtual(t, func(t *testing.T) {
		all := nodetest.Trio(t, cluster.Options{Passwords: nodetest.RightPassword})
		nodetest.Eventually(t, 20*time.Second, "the secret is required", nodetest.Closed(all...))
		refused(t, cluster.Options{Passwords: nodetest.WrongPassword}, "wrong", all[0])
		refused(t, cluster.Options{}, "none", all[1])
		for i, n := range all { // a restart needs no other node to tell the secret
			n.Close()
			all[i] = nodetest.Again(t, n, all[(i+1)%3])
			nodetest.Eventually(t, 30*time.Second, "three nodes", nodetest.Formed(3, all...))
		}
		all = append(all, nodetest.Start(t, cluster.Options{NodeID: "d", Dir: t.TempDir(), Join: []string{all[0].Addr()}, Passwords: nodetest.RightPassword}))
		nodetest.Eventually(t, 30*time.Second, "four nodes", nodetest.Formed(3, all...))
	})
}

func TestRollingRestartAddsAPassword(t *testing.T) {
	suite.Extended(t)
	nodetest.Virtual(t, func(t *testing.T) {
		all := nodetest.Trio(t, cluster.Options{})
		nodetest.Fill(t, all)
		for i, n := range all {
			n.Close()
			n.Opts.Passwords = nodetest.RightPassword
			all[i] = nodetest.Again(t, n, all[(i+1)%3])
			nodetest.Eventually(t, 30*time.Second, "three nodes", nodetest.Formed(3, all...))
			nodetest.Add(t, all, i, "during")
		}
		nodetest.Eventually(t, 30*time.Second, "the secret is required", nodetest.Closed(all...))
		nodetest.CheckKept(t, all, 1)
		refused(t, cluster.Options{}, "late", all[0])
	})
}

// Whoever answers at a join address could otherwise capture a new node by posing as a cluster without a password.
func TestNewNodeWithAPasswordDoesNotJoinAClusterThatCannotProveIt(t *testing.T) {
	for name, expect := range map[string]int{"join": 0, "bootstrap-expect": 3} {
		t.Run(name, func(t *testing.T) {
			nodetest.Virtual(t, func(t *testing.T) {
				open := nodetest.Start(t, cluster.Options{NodeID: "a", Partitions: 1})
				nodetest.Eventually(t, time.Minute, "one node", nodetest.Formed(1, open))

				o := cluster.Options{NodeID: "b", Partitions: 1, Dir: t.TempDir(), Join: []string{open.Addr()}, BootstrapExpect: expect, Passwords: nodetest.RightPassword}
				n := nodetest.Start(t, o)
				time.Sleep(20 * time.Second)
				if n.Proc.Bus().ClusterID() != "" || open.Meta().Nodes["b"] != nil {
					t.Fatal("the node has joined")
				}

				n.Close()
				o.Passwords = nil
				nodetest.Eventually(t, time.Minute, "it joins without the password", nodetest.Formed(2, open, nodetest.Start(t, o)))
			})
		})
	}
}

// TestNewcomerInAClusterHalfWay joins with the secret while only one of three nodes knows it.
func TestNewcomerInAClusterHalfWay(t *testing.T) {
	suite.Extended(t)
	nodetest.Virtual(t, func(t *testing.T) {
		s := secret.New()
		all := nodetest.Trio(t, cluster.Options{})
		n := all[1]
		n.Close()
		n.Opts.Secrets = secret.Ring{s}
		all[1] = nodetest.Again(t, n, all[0])
		nodetest.Eventually(t, 30*time.Second, "three nodes", nodetest.Formed(3, all...))
		all = append(all, nodetest.Start(t, cluster.Options{NodeID: "d", Dir: t.TempDir(), Join: []string{all[1].Addr()}, Secrets: secret.Ring{s}}))
		nodetest.Eventually(t, 30*time.Second, "four nodes", nodetest.Formed(3, all...))
	})
}

// TestEarlyRestartStaysClosed restarts a node before its cluster is complete.
func TestEarlyRestartStaysClosed(t *testing.T) {
	suite.Extended(t)
	nodetest.Virtual(t, func(t *testing.T) {
		net, s := nodetest.Network(t), secret.New()
		o := cluster.Options{Join: []string{net.Addr("a"), net.Addr("b"), net.Addr("c")}, BootstrapExpect: 3, Secrets: secret.Ring{s}}
		var all []*nodetest.Peer
		for _, id := range []string{"a", "b", "c"} {
			o.NodeID, o.Dir = id, t.TempDir()
			all = append(all, nodetest.Start(t, o))
		}
		nodetest.Eventually(t, 30*time.Second, "the cluster begins", func() string {
			if all[0].Proc.Bus().ClusterID() == "" {
				return "it does not"
			}
			return ""
		})
		all[2].Close()
		all[0].Close()
		all[0] = nodetest.Again(t, all[0], all[1])
		refused(t, cluster.Options{}, "none", all[0])
	})
}

// TestLostFileLeavesTheNodeClosed deletes one of the two files that know of the secret.
func TestLostFileLeavesTheNodeClosed(t *testing.T) {
	for _, file := range []string{datadir.IdentityFile, datadir.MetaFile} {
		t.Run(file, func(t *testing.T) {
			nodetest.Virtual(t, func(t *testing.T) {
				all := nodetest.Trio(t, cluster.Options{Secrets: secret.Ring{secret.New()}})
				nodetest.Eventually(t, 20*time.Second, "the secret is required", nodetest.Proving(all[0].Proc.Options().Secrets[0], all...))
				for _, n := range all {
					n.Close()
				}
				all[0] = nodetest.Again(t, all[0], all[1]) // it notes in both files what one of them had
				all[0].Close()
				if err := os.Remove(filepath.Join(all[0].Opts.Dir, file)); err != nil {
					t.Fatal(err)
				}
				refused(t, cluster.Options{}, "none", nodetest.Again(t, all[0], all[1]))
			})
		})
	}
}

func TestNodesTakeANewSecretTogether(t *testing.T) {
	suite.Extended(t)
	nodetest.Virtual(t, func(t *testing.T) {
		all := nodetest.Trio(t, cluster.Options{Secrets: secret.Ring{secret.New()}, Durable: true, Sync: "always"})
		nodetest.Fill(t, all)
		next := secret.New()
		for _, n := range all {
			n.Close()
		}
		for i, n := range all {
			n.Opts.Secrets = secret.Ring{next}
			all[i] = nodetest.Again(t, n, all[(i+1)%3])
		}
		nodetest.Eventually(t, 60*time.Second, "three nodes", nodetest.Formed(3, all...))
		nodetest.Eventually(t, 20*time.Second, "the new secret is required", nodetest.Proving(next, all...))
		nodetest.CheckKept(t, all, 1)
	})
}

// TestSecretIsRotatedWhileNodesRun changes the cluster's own secret, and one that was set.
func TestSecretIsRotatedWhileNodesRun(t *testing.T) {
	t.Run("its own", func(t *testing.T) {
		nodetest.Virtual(t, func(t *testing.T) {
			all := nodetest.Trio(t, cluster.Options{Passwords: nodetest.RightPassword})
			nodetest.Eventually(t, 20*time.Second, "the secret is required", nodetest.Closed(all...))
			old := all[0].Peers.KnownSecrets()
			if err := all[1].Metadata.CommitMeta(t.Context(), meta.Command{Kind: meta.RotateSecret, Secret: secret.New().Text()}); err != nil {
				t.Fatal(err)
			}
			nodetest.Eventually(t, 30*time.Second, "another secret is required", func() string {
				for _, n := range all {
					if r := n.Peers.KnownSecrets(); len(r) != 1 || r.ID() == old.ID() || n.Meta().Secret != r.ID() {
						return n.ID() + " is not through"
					}
				}
				return ""
			})
			nodetest.Add(t, all, 1, "after")
			refused(t, cluster.Options{Secrets: old}, "thief", all[0])
			all[2].Close()
			all[2] = nodetest.Again(t, all[2], all[0])
			nodetest.Eventually(t, 30*time.Second, "three nodes", nodetest.Formed(3, all...))
		})
	})
	t.Run("a set one", func(t *testing.T) {
		nodetest.Virtual(t, func(t *testing.T) {
			old, next := secret.New(), secret.New()
			all := nodetest.Trio(t, cluster.Options{Secrets: secret.Ring{old}})
			nodetest.Eventually(t, 20*time.Second, "the secret is required", nodetest.Proving(old, all...))
			if err := all[0].SetSecrets(secret.Ring{next}); err == nil {
				t.Error("a node gives up the secret that the others prove")
			}
			for _, r := range []secret.Ring{{next, old}, {next}} {
				for _, n := range all {
					if err := n.SetSecrets(r); err != nil {
						t.Fatal(err)
					}
					nodetest.Add(t, all, 1, "during")
				}
				nodetest.Eventually(t, 20*time.Second, "the new secret is required", nodetest.Proving(next, all...))
			}
			refused(t, cluster.Options{Secrets: secret.Ring{old}}, "thief", all[0])
		})
	})
}

func TestNodesWithPasswordsBeginTogether(t *testing.T) {
	suite.Extended(t)
	nodetest.Virtual(t, func(t *testing.T) {
		net := nodetest.Network(t)
		list := []string{net.Addr("a"), net.Addr("b"), net.Addr("c")}
		var all []*nodetest.Peer
		for _, id := range []string{"a", "b", "c"} {
			all = append(all, nodetest.Start(t, cluster.Options{NodeID: id, Dir: t.TempDir(), Join: list, BootstrapExpect: 3, Passwords: nodetest.RightPassword}))
		}
		nodetest.Eventually(t, 30*time.Second, "three nodes", nodetest.Formed(3, all...))
		nodetest.Eventually(t, 30*time.Second, "the secret is required", nodetest.Closed(all...))
	})
}

func TestSecretKeepsStrangersOut(t *testing.T) {
	suite.Extended(t)
	nodetest.Virtual(t, func(t *testing.T) {
		s := secret.New()
		all := nodetest.Trio(t, cluster.Options{Secrets: secret.Ring{s}})
		nodetest.Eventually(t, 20*time.Second, "the secret is required", nodetest.Proving(s, all...))
		refused(t, cluster.Options{Secrets: secret.Ring{secret.New()}}, "other", all[0])
		refused(t, cluster.Options{}, "none", all[1])
		all[2].Close()
		all[2] = nodetest.Again(t, all[2], all[0])
		nodetest.Eventually(t, 20*time.Second, "three nodes again", nodetest.Formed(3, all...))
		all[2].Close()
		o := all[2].Opts
		o.Secrets = nil
		n, err := cluster.New(o)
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
	nodetest.Virtual(t, func(t *testing.T) {
		s := secret.New()
		all := nodetest.Trio(t, cluster.Options{})
		nodetest.Fill(t, all)
		for i, n := range all {
			if got := n.Meta().Secret; got != "" {
				t.Errorf("%s is required already: %s", got, n.ID())
			}
			n.Close()
			n.Opts.Secrets = secret.Ring{s}
			all[i] = nodetest.Again(t, n, all[(i+1)%3])
			nodetest.Eventually(t, 30*time.Second, "three nodes", nodetest.Formed(3, all...))
			nodetest.Add(t, all, i, "during")
		}
		nodetest.Eventually(t, 20*time.Second, "the secret is required", nodetest.Proving(s, all...))
		nodetest.CheckKept(t, all, 1)
		refused(t, cluster.Options{}, "late", all[0])
	})
}

func TestStatusDoesNotAdviseRecoveryForAWrongSecret(t *testing.T) {
	nodetest.Virtual(t, func(t *testing.T) {
		right := secret.New()
		all := nodetest.Trio(t, cluster.Options{Secrets: secret.Ring{right}})
		nodetest.Eventually(t, 20*time.Second, "the secret is required", nodetest.Proving(right, all...))
		all[2].Close()
		all[2].Opts.Secrets = secret.Ring{secret.New()}
		nodetest.RestartAll(t, all[2:])
		for range 20 {
			time.Sleep(130 * time.Millisecond)
			problems := fmt.Sprint(all[2].Status(t.Context()).Problems)
			if !strings.Contains(problems, "authentication failed") || strings.Contains(problems, "cached recover") {
				t.Fatal(problems)
			}
		}
		if problems := fmt.Sprint(all[0].Status(t.Context()).Problems); !strings.Contains(problems, "authentication failed") || strings.Contains(problems, "this node") {
			t.Errorf("on a healthy node: %s", problems)
		}
	})
}
