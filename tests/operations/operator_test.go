package operations

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// TestRandomOperatorActionsLoseNoProtectedKey performs every action twice, in a random order, while the cache is full.
// The nodes have the settings of cached init --evict-db 1, except for TLS and users. OPERATOR_SEED selects the order.
func TestRandomOperatorActionsLoseNoProtectedKey(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("OPERATOR_SEED"), "1"), 10, 64)
	noError(t, err)
	o := &operator{t: t, rnd: rand.New(rand.NewPCG(seed, 0)), cacheDB: 1}
	o.cluster = testcluster.Run(t, testcluster.Options{Nodes: 3, Mode: testcluster.Bootstrap, DefaultPartitions: true, Args: []string{
		"--port-mode", "standalone", "--evict-db", "1", "--maxmemory-policy", "noeviction", "--appendonly", "yes",
		"--maxmemory", "32mb", "--drain-timeout", "2",
	}})
	o.members = o.cluster.Nodes()
	o.addSessions()
	o.backUp()
	o.fillCache()

	type action struct {
		name string
		run  func()
	}
	actions := slices.Repeat([]action{
		{"stop a node", o.stopOne}, {"stop all nodes in turn", o.stopAllInTurn}, {"start the stopped nodes", o.startAll},
		{"remove a node", o.removeOne}, {"replace a disk", o.replaceDisk}, {"replace a dead host", o.replaceDeadHost},
		{"restore", o.restore}, {"move the cache", o.moveCache},
	}, 2)
	o.rnd.Shuffle(len(actions), func(i, j int) { actions[i], actions[j] = actions[j], actions[i] })
	for _, a := range actions {
		t.Logf("seed %d, %s: %s", seed, time.Now().Format(time.TimeOnly), a.name)
		a.run()
		o.addSessions()
		o.fillCache()
		o.checkSessions()
	}

	o.startAll()
	noError(t, o.any().AwaitStatus("all replicas", testcluster.Timeout, func(s *cluster.Status) bool {
		replicas := 0
		for _, n := range s.Nodes {
			replicas += n.Replicas
		}
		return replicas == 3*s.Count+2*s.Cache.Count && s.Healthy == s.Count && s.Cache.Healthy == s.Cache.Count
	}))
	noError(t, o.cluster.VerifyReplicas(testcluster.Timeout))
	o.checkSessions()
}

// operator changes a cluster as the manual describes, and records the protected keys that it must hold.
type operator struct {
	t       *testing.T
	rnd     *rand.Rand
	cluster *testcluster.Cluster
	members []*testcluster.Node

	cacheDB  int   // all lower databases are protected
	sessions []int // the database of each session
	pages    int

	backup   string
	backedUp int // the number of sessions in the backup
}

// any returns a running node.
func (o *operator) any() *testcluster.Node {
	running := o.cluster.Running()
	return running[o.rnd.IntN(len(running))]
}

func (o *operator) run(args ...string) {
	o.t.Helper()
	if exit, out := tool(o.t, append(args, "--addr", o.any().Addr())...); exit != 0 {
		o.t.Fatalf("cached %v: exit %d: %s", args, exit, out)
	}
}

// pipeline sends commands to any node, and returns the replies. It fails the test on an error.
func (o *operator) pipeline(commands ...[]string) (replies []any) {
	o.t.Helper()
	c, err := o.any().Dial()
	noError(o.t, err)
	defer c.Close()
	for chunk := range slices.Chunk(commands, 50) {
		for _, command := range chunk {
			c.Queue(command...)
		}
		noError(o.t, c.Flush())
		for _, command := range chunk {
			reply, err := c.Read()
			if err != nil {
				o.t.Fatalf("%.40q: %v", command, err)
			}
			replies = append(replies, reply)
		}
	}
	return replies
}

func selectDB(db int) []string { return []string{"SELECT", strconv.Itoa(db)} }

func sessionKey(i int) string { return fmt.Sprint("session:", i) }

func sessionValue(i int) string { return fmt.Sprintf("%0500d", i) }

// addSessions writes to the database that was the cache most recently. Only the rules distinguish the keys from pages.
func (o *operator) addSessions() {
	db := o.cacheDB - 1
	commands := [][]string{selectDB(db)}
	for range 200 {
		i := len(o.sessions)
		commands = append(commands, []string{"SET", sessionKey(i), sessionValue(i), "EX", "7200"})
		o.sessions = append(o.sessions, db)
	}
	o.pipeline(commands...)
}

func (o *operator) checkSessions() {
	o.t.Helper()
	var commands [][]string
	for i, db := range o.sessions {
		commands = append(commands, selectDB(db), []string{"GET", sessionKey(i)})
	}
	replies := o.pipeline(commands...)
	for i, db := range o.sessions {
		if got := replies[2*i+1]; got != sessionValue(i) {
			o.t.Fatalf("%s in database %d is %.20v", sessionKey(i), db, got)
		}
	}
}

// addPages writes pages of 8 KB to the cache, and returns how many keys the cache then has.
func (o *operator) addPages(count int) (keys int64) {
	commands, page := [][]string{selectDB(o.cacheDB)}, strings.Repeat("p", 8000)
	for range count {
		commands = append(commands, []string{"SET", fmt.Sprint("page:", o.pages), page, "EX", "7200"})
		o.pages++
	}
	replies := o.pipeline(append(commands, []string{"DBSIZE"})...)
	return replies[len(replies)-1].(int64)
}

// fillCache writes more than fits, so that every older key is evicted unless it is protected.
func (o *operator) fillCache() {
	const count = 4500
	if keys := o.addPages(count); keys >= count || keys < count/5 {
		o.t.Fatalf("the cache holds %d of %d pages", keys, count)
	}
}

func (o *operator) stopOne() {
	o.startAll()
	noError(o.t, o.any().Stop(testcluster.Timeout))
}

func (o *operator) stopAllInTurn() {
	for len(o.cluster.Running()) > 0 {
		noError(o.t, o.any().Stop(testcluster.Timeout))
	}
	o.startAll()
}

// startAll waits for full redundancy, as an operator does before the next step that reduces it.
func (o *operator) startAll() {
	for _, n := range o.members {
		if !n.Running() {
			noError(o.t, n.Start())
		}
	}
	noError(o.t, o.cluster.AwaitHealthy(testcluster.Timeout))
}

func (o *operator) addHost() {
	n, err := o.cluster.Add()
	noError(o.t, err)
	o.members = append(o.members, n)
	o.startAll()
}

func (o *operator) forget(n *testcluster.Node) {
	o.members = slices.DeleteFunc(o.members, func(member *testcluster.Node) bool { return member == n })
}

func (o *operator) removeOne() {
	o.addHost()
	n := o.any()
	o.run("remove", n.ID)
	noError(o.t, n.Stop(testcluster.Timeout))
	o.forget(n)
}

func (o *operator) replaceDisk() {
	o.startAll()
	n := o.any()
	n.Kill()
	noError(o.t, n.Wipe())
	o.startAll()
}

func (o *operator) replaceDeadHost() {
	o.startAll()
	n := o.any()
	n.Kill()
	noError(o.t, o.cluster.Await("the failure to be noticed", testcluster.Timeout, func(other *testcluster.Node) error {
		s, err := other.Status()
		if err == nil && slices.ContainsFunc(s.Nodes, func(m cluster.NodeStatus) bool { return string(m.ID) == n.ID && m.State == "alive" }) {
			return fmt.Errorf("%s is still alive", n.ID)
		}
		return err
	}))
	o.run("remove", n.ID, "--dead", "--yes")
	o.forget(n)
	o.addHost()
}

// backUp saves the sessions, but no pages, and the rule that makes the current cache database evictable.
func (o *operator) backUp() {
	o.addPages(50)
	o.backup, o.backedUp = filepath.Join(o.t.TempDir(), "backup"), len(o.sessions)
	o.run("backup", o.backup)
}

// restore deletes some sessions and restores them. The backup's rules may be outdated.
func (o *operator) restore() {
	for range 20 {
		i := o.rnd.IntN(o.backedUp)
		o.pipeline(selectDB(o.sessions[i]), []string{"DEL", sessionKey(i)})
	}
	o.run("restore", o.backup, "--missing")
}

// moveCache makes the next database the cache, and the former cache a protected database.
func (o *operator) moveCache() {
	o.pipeline(selectDB(o.cacheDB), []string{"FLUSHDB"})
	o.cacheDB++
	o.run("eviction", "--evict-db", strconv.Itoa(o.cacheDB), "--yes", "--allow-empty")
}
