package readthrough

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// member is a node of a cluster whose partitions have one copy each.
type member struct {
	t    *testing.T
	host *testcluster.InProcess // runs only srv
	srv  *server.Server
	dir  string
	c    *client.Client
}

// enter starts a node in a folder, which begins a cluster or joins a member's.
func enter(t *testing.T, dir string, other *member) *member {
	t.Helper()
	args := []string{"--maxmemory", "64mb", "--maxmemory-policy", "allkeys-lru", "--cluster-enabled", "yes", "--replicas", "1", "--dir", dir}
	if other != nil {
		args = append(args, "--join", other.host.BusAddr(0))
	}
	host := &testcluster.InProcess{T: t}
	srv := host.Listen(filepath.Join(dir, "cluster"), args...)
	host.Join(srv)
	m := &member{t: t, host: host, srv: srv, dir: dir}
	t.Cleanup(m.leave)
	host.Await("it is ready", func() bool { return srv.Ready() == nil })
	var err error
	m.c, err = client.Dial(t.Context(), "redis://"+srv.Addr(), client.WithRouting(client.Single))
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// leave ends the process, as far as others can tell.
func (m *member) leave() {
	if m.c != nil {
		m.c.Close()
	}
	testcluster.CloseServers(time.Second, m.srv)
}

// do is what a command answers, an error's text included.
func (m *member) do(words ...any) string {
	v, err := m.c.Do(m.t.Context(), words...)
	if err != nil {
		return err.Error()
	}
	return flat(v)
}

// flat is an answer as one text, whatever it holds.
func flat(v client.Value) string {
	var texts []string
	if m, err := v.Map(); err == nil {
		for _, name := range slices.Sorted(maps.Keys(m)) {
			texts = append(texts, name+"="+flat(m[name]))
		}
		return strings.Join(texts, " ")
	}
	list, err := v.Array()
	if err != nil {
		text, _ := v.Text()
		return text
	}
	for _, e := range list {
		texts = append(texts, flat(e))
	}
	return strings.Join(texts, " ")
}

// leaders are the nodes that lead the partitions; nil: one is led by nobody.
func (m *member) leaders() (list []string) {
	for _, p := range m.srv.Node().Topology().Partitions {
		if p.Leader == "" {
			return nil
		}
		list = append(list, p.Leader)
	}
	return list
}

// led tells whether so many nodes lead all partitions.
func (m *member) led(nodes int) func() bool {
	return func() bool {
		led := map[string]bool{}
		for _, id := range m.leaders() {
			led[id] = true
		}
		return len(led) == nodes
	}
}

// keyIn is a key of a prefix in a partition.
func (m *member) keyIn(p int, prefix string) string {
	for i := 0; ; i++ {
		key := fmt.Sprint(prefix, i)
		if m.srv.Node().Topology().Layout().Durable().OfSlot(int(protocol.Slot([]byte(key)))) == p {
			return key
		}
	}
}

// TestPrefixesOutliveTheirPartitions: what is said of a prefix holds in partitions that are
// made anew, when the node that had their only copy is given up, and in
// those that move to a node that joins.
func TestPrefixesOutliveTheirPartitions(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	if suite.RunsAlone(t) { // the nodes' bound counts all that their process has
		return
	}
	a := enter(t, t.TempDir(), nil)
	b := enter(t, t.TempDir(), a)
	everyHolds := func(when string) {
		t.Helper()
		for p := range a.leaders() {
			key := a.keyIn(p, "page:")
			if got := a.do("LEASEFILL", key, "*", "VALUE", "v"); got != "1" {
				t.Errorf("%s: partition %d: the fill: %s", when, p, got)
			}
			if got := a.do("PTTL", key); len(got) < 5 {
				t.Errorf("%s: partition %d does not know the prefix: the fill has a TTL of %s", when, p, got)
			}
			big := a.keyIn(p, "small:")
			if got := a.do("SET", big, strings.Repeat("x", 4000)); !strings.Contains(got, "quota") {
				t.Errorf("%s: partition %d knows no quota: %s", when, p, got)
			}
		}
	}
	a.host.Await("both lead", a.led(2))
	for _, line := range []string{"PREFIX SET page: TTL 90000", "PREFIX SET small: QUOTA 2k POLICY noeviction", "PREFIX SET gone: TTL 1", "PREFIX DEL gone:"} {
		if got := b.do(words(line)...); got != "OK" && got != "1" {
			t.Fatalf("%s: %s", line, got)
		}
	}
	said := a.do("PREFIX", "LIST")
	everyHolds("at first")

	id := b.srv.Node().ID()
	b.leave()
	a.host.Await("its end is seen", func() bool { return a.do("NODE", "REMOVE", id, "DEAD") == "OK" })
	a.host.Await("the other leads all", a.led(1))
	everyHolds("when its node was given up")

	c := enter(t, t.TempDir(), a)
	a.host.Await("the new one leads, too", a.led(2))
	everyHolds("with a new node")
	if got := c.do("PREFIX", "LIST"); got != said || !strings.Contains(got, "page:") {
		t.Errorf("the new node says %s, want %s", got, said)
	}
}

// words are a line's.
func words(line string) (list []any) {
	for _, w := range strings.Fields(line) {
		list = append(list, w)
	}
	return list
}
