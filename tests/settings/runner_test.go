//go:build unix

package settings

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cachedserver/cached/cluster/secret"
	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/port"
	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// runner applies steps to one node and compares the cluster with a model of its settings.
type runner struct {
	t       *testing.T
	dir     string
	cluster *testcluster.Cluster
	node    *testcluster.Node
	client  *peer.Client
	other   *peer.Client // connected to another member; nil for a standalone node
	written int          // number of keys that fill has written

	want, wantOther map[string]string // values as CONFIG GET returns them
	pending         map[string]string // edits for the next restart
}

// run applies steps to new nodes. It returns the number of steps that it started.
func run(t *testing.T, nodes int, steps []step) (int, error) {
	r := &runner{t: t, dir: fixtures(t), pending: map[string]string{}}
	conf := directive("tls-cert-file", r.dir+"/tls/cert.pem") + directive("tls-key-file", r.dir+"/tls/key.pem") +
		directive("tls-cluster-cert-file", r.dir+"/tls/cert.pem") + directive("tls-cluster-key-file", r.dir+"/tls/key.pem") +
		directive("tls-ca-cert-file", r.dir+"/tls/cert.pem") + "maxclients 200\n"
	var err error
	r.cluster, err = testcluster.New(options(t, nodes, conf))
	noError(t, err)
	defer r.cluster.Close()
	noError(t, r.cluster.Start())
	r.node = r.cluster.Node(nodes - 1)
	r.client, r.want = r.connect(r.node)
	defer func() { r.client.Close() }()
	if nodes > 1 {
		r.other, r.wantOther = r.connect(r.cluster.Node(0))
		defer r.other.Close()
	}
	noError(t, r.fill())
	for i, s := range steps {
		if err := r.apply(s); err != nil {
			log := r.node.Log()
			return i + 1, fmt.Errorf("%v: %w\n%s\nthe log ends with:\n%s", s, err, r.node.Crash(), log[max(0, len(log)-1500):])
		}
	}
	return len(steps), nil
}

func (r *runner) clustered() bool { return r.other != nil }

// connect returns a connection to a new node, and the node's settings.
func (r *runner) connect(n *testcluster.Node) (*peer.Client, map[string]string) {
	var names []string
	for _, s := range allSettings() {
		names = append(names, s.Name)
	}
	c := n.Client(r.t)
	got, err := configGet(c, names...)
	noError(r.t, err)
	return c, got
}

func (r *runner) apply(s step) error {
	var err error
	if s.action == sigterm || s.action == shutdown {
		err = r.restart(s.action)
	} else {
		err = r.change(s.action, table.Ref(s.name).Setting(), r.expand(s.value))
	}
	if err != nil {
		return err
	}
	if err := r.checkEffects(s.name); err != nil {
		return err
	}
	if _, err := r.client.Do("CONFIG", "REWRITE"); err != nil {
		return fmt.Errorf("CONFIG REWRITE: %w", err)
	}
	return nil
}

func (r *runner) expand(value string) string {
	switch {
	case value == "$SECRET":
		return secret.Ring{secret.New()}.Text()
	case strings.Contains(value, "$PORT"):
		return strings.ReplaceAll(value, "$PORT", port.Of(port.Addr(r.t)))
	}
	return strings.ReplaceAll(value, "$DIR", r.dir)
}

// canonical returns a value as CONFIG GET shows it once it has replaced the current value.
func (r *runner) canonical(s *config.Setting, value string) string {
	if s.FileOnly {
		return value
	}
	if s.Name == "client-output-buffer-limit" {
		value = r.want[s.Name] + " " + value
	}
	c := config.New()
	noError(r.t, c.Put(s.Name, value))
	return c.Get(s.Name)[0].Value
}

func (r *runner) change(how action, s *config.Setting, value string) error {
	shown := r.canonical(s, value)
	if how == reload && (shown == r.want[s.Name] && !s.Private || s.Name == "include") {
		return nil // no value changes, so the node would log no result
	}
	refused, err := r.send(how, s.Name, value)
	if err != nil {
		return err
	}
	switch want := r.refusal(how, s, shown); {
	case want == "" && refused != "":
		return fmt.Errorf("refused: %s", refused)
	case want == "" && s.Name == "dir":
		if err := r.restoreDir(shown); err != nil {
			return err
		}
	case want == "":
		r.record(s, shown)
	case !strings.Contains(refused, want) || !strings.Contains(refused, s.Name):
		return fmt.Errorf("got %q, want a refusal with the setting's name and %q", refused, want)
	case want == needsRestart && !s.FileOnly && !slices.Contains(keptAtRestart, s.Name):
		r.pending[s.Name] = value
	}
	return r.checkValues(s.Name)
}

// send requests a change, and returns the node's message if it refuses. A refused edit is undone.
func (r *runner) send(how action, name, value string) (refused string, err error) {
	if how == set {
		_, err := r.client.Do("CONFIG", "SET", name, value)
		if reply, ok := errors.AsType[peer.ErrReply](err); ok {
			return string(reply), nil
		}
		return "", err
	}
	old, err := os.ReadFile(r.node.ConfigFile)
	noError(r.t, err)
	noError(r.t, edit(r.node, name, value))
	if refused, err = sighup(r.node); refused != "" {
		noError(r.t, os.WriteFile(r.node.ConfigFile, old, 0o600))
	}
	return refused, err
}

// restoreDir checks that dir has changed, and changes it back so that a restart finds the data.
func (r *runner) restoreDir(dir string) error {
	if err := compare(r.client, map[string]string{"dir": dir}, "dir"); err != nil {
		return err
	}
	_, err := r.client.Do("CONFIG", "SET", "dir", r.want["dir"])
	return err
}

// record updates the model, and the way in which the test reaches the node.
func (r *runner) record(s *config.Setting, value string) {
	r.want[s.Name] = value
	if r.clustered() && !s.Local && !s.Fixed {
		r.wantOther[s.Name] = value
	}
	r.cluster.SetPassword(r.want["requirepass"])
	e := r.node.Endpoint()
	e.Port, e.HTTPPort = r.number("port"), r.number("http-port")
	r.node.SetEndpoint(e)
}

func (r *runner) number(name string) int {
	n, err := strconv.Atoi(r.want[name])
	noError(r.t, err)
	return n
}

func (r *runner) restart(how action) error {
	keys, err := r.client.Int("DBSIZE")
	if err != nil {
		return err
	}
	if how == shutdown {
		r.client.Queue("SHUTDOWN")
		err = errors.Join(r.client.Flush(), r.node.Wait(testcluster.Timeout))
	} else {
		err = r.node.Stop(testcluster.Timeout)
	}
	if err != nil {
		return err
	}
	for name, value := range r.pending {
		s := table.Ref(name).Setting()
		noError(r.t, edit(r.node, name, value))
		r.record(s, r.canonical(s, value))
	}
	clear(r.pending)
	if err := r.node.Restart(); err != nil {
		return err
	}
	if err := r.cluster.AwaitReady(testcluster.Timeout); err != nil {
		return err
	}
	client, err := r.node.Dial()
	if err != nil {
		return err
	}
	r.client.Close()
	r.client = client
	// A full node may evict any particular key, but not all keys.
	durable := r.clustered() || r.want["save"] != "" || r.want["appendonly"] == "yes"
	if left, err := client.Int("DBSIZE"); err != nil || durable && keys > 0 && left == 0 {
		return fmt.Errorf("%d of %d keys survived: %v", left, keys, err)
	}
	return errors.Join(r.checkValues(slices.Sorted(maps.Keys(r.want))...), r.fill())
}

func (r *runner) checkValues(names ...string) error {
	if err := compare(r.client, r.want, names...); err != nil || !r.clustered() {
		return err
	}
	if err := eventually(func() error { return compare(r.other, r.wantOther, names...) }); err != nil {
		return fmt.Errorf("on another node: %w", err)
	}
	return nil
}

func compare(c *peer.Client, want map[string]string, names ...string) error {
	got, err := configGet(c, names...)
	if err != nil {
		return fmt.Errorf("CONFIG GET: %w", err)
	}
	for _, name := range names {
		if got[name] != want[name] {
			err = errors.Join(err, fmt.Errorf("%s is %q, want %q", name, got[name], want[name]))
		}
	}
	return err
}
