package sharedconfig

import (
	"bytes"
	"errors"
	"log/slog"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/internal/admin/admintest"
	"github.com/cachedserver/cached/server/internal/auth"
	"github.com/cachedserver/cached/server/internal/membership"
	"github.com/cachedserver/cached/server/script"
	"github.com/cachedserver/cached/server/shard/replica"
)

// fakeNode stands for the rest of a node that has no sessions and has not joined a cluster.
type fakeNode struct {
	keys     atrest.Ring
	log      bytes.Buffer
	recorded int
	rules    []replica.Rule
}

func (n *fakeNode) Ring() *atrest.Ring            { return &n.keys }
func (*fakeNode) RingFor(string) *atrest.Ring     { return nil }
func (*fakeNode) All() []auth.Session             { return nil }
func (n *fakeNode) RecordLibraries()              { n.recorded++ }
func (*fakeNode) CheckDir() error                 { return nil }
func (*fakeNode) SetImporting(bool)               {}
func (*fakeNode) Up() bool                        { return false }
func (*fakeNode) Go(func()) bool                  { return false }
func (n *fakeNode) SetRules(rules []replica.Rule) { n.rules = rules }
func (*fakeNode) SetFenced(bool)                  {}
func (*fakeNode) Joining() bool                   { return false }
func (*fakeNode) Adopt(*meta.State)               {}
func (*fakeNode) Local() bool                     { return true }
func (*fakeNode) DatabasePolicy() string          { return "" }
func (*fakeNode) MaySet() bool                    { return true }

func (n *fakeNode) options(t *testing.T, flags ...string) Options {
	t.Helper()
	cfg, table, logger := config.New(), admintest.Table(t, Commands()), slog.New(slog.NewTextHandler(&n.log, nil))
	if err := cfg.Load(flags, nil, nil); err != nil {
		t.Fatal(err)
	}
	users, err := auth.New(auth.Options{Config: cfg, Table: table, Keys: n, Sessions: n, Logger: logger, Now: time.Now})
	if err != nil {
		t.Fatal(err)
	}
	return Options{Config: cfg, Users: users, Scripts: script.New(table, "0.1.0", 1), Journal: n, Disk: n, Logger: logger}
}

func (n *fakeNode) replicated(t *testing.T, flags ...string) *Replicated {
	t.Helper()
	return NewReplicated(n.options(t, flags...), ClusterOptions{Member: new(membership.Membership), Shards: n, Admission: n, Mirrors: n})
}

func TestOnlyClusterWideSettingsNeedALeader(t *testing.T) {
	n := new(fakeNode)
	standalone, clustered := NewStandalone(n.options(t)), n.replicated(t).Store
	for _, x := range []struct {
		store      *Store
		line, want string
	}{
		{standalone, "CONFIG SET maxmemory-policy allkeys-lfu", "+OK"},
		{standalone, "CONFIG GET maxmemory-policy", "allkeys-lfu"},
		{standalone, "CONFIG SET maxmemory-policy nonsense", "-ERR"},
		{clustered, "CONFIG SET maxmemory-policy nonsense", "maxmemory-policy"},
		{clustered, "CONFIG SET maxmemory-policy allkeys-lfu", string(errNoLeader)},
		{clustered, "CONFIG SET loglevel debug", "+OK"},
	} {
		if got := admintest.Run(t, Commands(), Handler{Store: x.store, Conn: n}, x.line); !strings.Contains(got, x.want) {
			t.Errorf("%s = %q, want %q", x.line, got, x.want)
		}
	}
}

func TestALowerMaxMemoryWaitsForThePolicy(t *testing.T) {
	for _, x := range []struct {
		from, to string
		want     int64 // after the policy has failed to commit
	}{
		{"1gb", "1mb", 1 << 30}, {"0", "1mb", 0}, {"0", "1%", 0},
		{"1mb", "1gb", 1 << 30}, {"1mb", "0", 0},
	} {
		r := new(fakeNode).replicated(t, "--maxmemory", x.from)
		err := r.set([]string{"MaxMemory", x.to, "maxmemory-policy", "noeviction"}, true)
		if got := r.o.Config.Int("maxmemory"); !errors.Is(err, errNoLeader) || got != x.want {
			t.Errorf("from %s to %s: maxmemory = %d, %v; want %d and no leader", x.from, x.to, got, err, x.want)
		}
	}
}

func TestLibraryChangesAreJournaled(t *testing.T) {
	n := new(fakeNode)
	s := NewStandalone(n.options(t))
	name, err := s.LoadLibrary("#!lua name=lib\nredis.register_function('f', function() return 1 end)", script.Append)
	if name != "lib" || err != nil {
		t.Fatalf("LoadLibrary = %q, %v", name, err)
	}
	if err := s.DeleteLibrary("lib", false); err != nil {
		t.Fatal(err)
	}
	if err := s.DeleteLibrary("lib", false); !errors.Is(err, errNoLibrary) {
		t.Errorf("deleting a missing library: %v", err)
	}
	if n.recorded != 2 {
		t.Errorf("journaled %d changes, want 2", n.recorded)
	}
}

func TestAdoptAppliesOnlyNewerStates(t *testing.T) {
	n := new(fakeNode)
	r := n.replicated(t)
	for _, version := range []uint64{2, 1} {
		s, text := meta.New(), strconv.FormatUint(version, 10)
		s.Version = version
		s.Settings = map[string]string{"slowlog-max-len": text}
		s.Users = map[string]string{"user" + text: "on nopass"}
		s.Prefixes = map[string]string{"a%3A" + text: command.PrefixDropped}
		r.Adopt(s)
	}
	if got := r.o.Config.Int("slowlog-max-len"); got != 2 || r.ClusterSettings()["slowlog-max-len"] != "2" {
		t.Errorf("slowlog-max-len = %d, cluster settings = %v", got, r.ClusterSettings())
	}
	if users := r.o.Users.Users(); users.Lookup("user2") == nil || users.Lookup("user1") != nil {
		t.Errorf("users = %q", users.Lines())
	}
	if len(n.rules) != 1 || n.rules[0].Prefix != "a:2" {
		t.Errorf("rules = %v", n.rules)
	}
}

func TestIgnoredReplicasFlagIsLogged(t *testing.T) {
	for _, x := range []struct {
		flags []string
		warns bool
	}{{[]string{"--replicas", "5"}, true}, {[]string{"--replicas", "1"}, false}, {nil, false}} {
		n, s := new(fakeNode), meta.New()
		s.Replicas = 1
		n.replicated(t, append(x.flags, "--cluster-enabled", "yes", "--partitions", "16")...).WarnOfReplicas(s)
		if warned := strings.Contains(n.log.String(), "ignoring --replicas"); warned != x.warns {
			t.Errorf("%q in a cluster with one replica: warned: %v: %s", x.flags, warned, n.log.String())
		}
	}
}

func TestScriptLimitKeepsTheFlushCount(t *testing.T) {
	s := meta.New()
	s.Scripts = map[string]string{flushCountKey: "1", "e": strings.Repeat("x", maxScriptBytes)}
	cmd := addScriptsCommand(s, map[string]string{"f": "return 1"})
	if cmd.Names["f"] == "" || len(cmd.Forget) != 1 || cmd.Forget[0] != "e" {
		t.Errorf("adds %v and removes %v", cmd.Names, cmd.Forget)
	}
}
