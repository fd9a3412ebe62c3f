package session_test

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/servertest"
	"github.com/cachedserver/cached/server/internal/session"
)

// The complexity test runs the calls of all fixtures in two deployments, one with small values and one with
// values a thousand times larger, and compares the work of each call.
//
// Background activity is not counted. The test has its own process, no timer fires during a call because
// virtual time stands still, and the nodes' cron and the garbage collector run only between rounds. A follower
// usually applies a write after the call has returned, so its share shows only in the logged bytes.

// sizeRatio is the size of a large value divided by that of a small one.
const sizeRatio = 1000

// A cost is one way to count work, in bytes. A copy of a string is counted where its destination is allocated.
type cost int

const (
	goHeap    cost = iota // allocated on the Go heap by all nodes
	storeHeap             // allocated in the store by the busiest node
	visited               // of collections, read or copied by the busiest node
	logged                // written to the append-only file, or sent to other nodes by the busiest node
)

var allCosts = []cost{goHeap, storeHeap, visited, logged}

func (c cost) String() string { return [...]string{"Go heap", "store heap", "visited", "logged"}[c] }

type work [logged + 1]int64

// An exemption returns the costs that may grow in a round.
type exemption func(round, *fixture) []cost

// A sizedCall is one parsed call of a fixture.
type sizedCall struct {
	fixture *fixture
	text    string
	want    string
	exempt  exemption // may be nil
	cmd     *command.Command
}

// A round runs all calls in one way.
type round struct {
	wrapper string // "plain", "MULTI" or "script"
	across  bool   // $other, $new and a second key of the transaction are in another partition than $k

	// restarted means that the nodes have loaded the values from a snapshot. In a cluster, these rounds also
	// take the longer paths: the client's node does not lead $k, and $k and $other have different leaders.
	restarted bool

	standalone bool
}

func (r round) String() string {
	text := r.wrapper
	if r.across {
		text += ", across partitions"
	}
	if r.restarted {
		text += ", after a restart"
	}
	return text
}

type measurement struct {
	call  *sizedCall
	round round
	work  work
}

func TestComplexityCoversCommandTable(t *testing.T) {
	table, calls := parseFixtures(t, fixtures)
	measured, listed := map[string]bool{}, map[string]bool{}
	for _, call := range calls {
		measured[call.cmd.FullName()] = true
	}
	for _, names := range unmeasuredCommands {
		for _, name := range strings.Fields(names) {
			listed[name] = true
		}
	}
	for _, cmd := range table.All() {
		name := cmd.FullName()
		usesValues := len(cmd.Subs()) == 0 && (len(cmd.Keys) > 0 || !slices.Contains(groupsWithoutValues, cmd.Group))
		switch {
		case measured[name] && listed[name]:
			t.Errorf("%s has a call: remove it from unmeasuredCommands", name)
		case usesValues && !measured[name] && !listed[name]:
			t.Errorf("%s is not classified: add a call to fixtures, or list it in unmeasuredCommands", name)
		}
		delete(listed, name)
	}
	for name := range listed {
		t.Errorf("unmeasuredCommands lists the unknown command %s", name)
	}
}

// A comparison describes the two deployments.
type comparison struct {
	nodes    int
	args     []string
	elements int // of a small value
	fixtures []fixture
}

var appendOnly = []string{"--appendonly", "yes", "--appendfsync", "no", "--auto-aof-rewrite-percentage", "0"}

func TestComplexityOnStandaloneNode(t *testing.T) {
	suite.Long(t)
	if !suite.RunsAlone(t) {
		comparison{1, appendOnly, 20, fixtures}.check(t)
	}
}

func TestComplexityInCluster(t *testing.T) {
	suite.Long(t)
	if !suite.RunsAlone(t) {
		comparison{3, []string{"--save", "3600 1", "--leaders-follow-traffic", "no"}, 20, fixtures}.check(t)
	}
}

// The large strings are just below the size up to which values are compressed.
func TestComplexityWithCompression(t *testing.T) {
	suite.Long(t)
	if !suite.RunsAlone(t) {
		comparison{1, slices.Concat(appendOnly, []string{"--value-compression", "yes"}), 4, compressedFixtures}.check(t)
	}
}

func (c comparison) check(t *testing.T) {
	runtime.GOMAXPROCS(1) // so that all goroutines use the same sync.Pool caches
	_, calls := parseFixtures(t, c.fixtures)
	var small, large []measurement
	synctest.Test(t, func(t *testing.T) {
		small, large = c.measure(t, calls, c.elements), c.measure(t, calls, c.elements*sizeRatio)
	})
	// The allowances are below the cost of one copy or scan of a large value on one node. They cover tree levels,
	// growing tables, and the chunks that a deletion frees immediately. A scan visits each chunk about four times.
	size := int64(c.elements * sizeRatio * elementBytes)
	allowance := work{goHeap: size / 2, storeHeap: size / 2, visited: 2 * size, logged: size / 10}
	var most work
	var mostBy [len(most)]measurement
	for i, m := range large {
		var exempt []cost
		if m.call.exempt != nil {
			exempt = m.call.exempt(m.round, m.call.fixture)
		}
		for _, k := range allCosts {
			growth, isControl := m.work[k]-small[i].work[k], m.call.text == linearCalls[k]
			if !slices.Contains(exempt, k) {
				if growth >= most[k] {
					most[k], mostBy[k] = growth, m
				}
			} else if !isControl {
				continue
			}
			if grew := growth > allowance[k]; grew != isControl {
				t.Errorf("%s on a %s (%s): %s is %d bytes for the small value and %d for the large one; want growth: %t",
					m.call.text, m.call.fixture.name, m.round, k, small[i].work[k], m.work[k], isControl)
			}
		}
	}
	for k, m := range mostBy {
		if m.call != nil {
			t.Logf("%s: the largest growth in %d calls is %d of %d allowed bytes, by %s on a %s (%s)",
				cost(k), len(large), most[k], allowance[k], m.call.text, m.call.fixture.name, m.round)
		}
	}
}

func parseFixtures(t *testing.T, fixtures []fixture) (table *command.Table, calls []*sizedCall) {
	table, err := session.NewTable()
	if err != nil {
		t.Fatal(err)
	}
	for i, f := range fixtures {
		for _, text := range strings.FieldsFunc(f.calls+"\n"+keyCalls, func(r rune) bool { return r == ';' || r == '\n' }) {
			call := &sizedCall{fixture: &fixtures[i]}
			for name, e := range inherentWork {
				if rest, ok := strings.CutSuffix(text, " ["+name+"]"); ok {
					text, call.exempt = rest, e
				}
			}
			call.text, call.want, _ = strings.Cut(strings.TrimSpace(text), " => ")
			var args [][]byte
			for _, word := range strings.Fields(call.text) {
				args = append(args, []byte(word))
			}
			if call.cmd, err = table.Resolve(args); err != nil {
				t.Fatalf("%s: %v", text, err)
			}
			calls = append(calls, call)
		}
	}
	return table, calls
}

// sizedDeployment measures calls on values of one size.
type sizedDeployment struct {
	*virtualNodes
	elements int
	client   *client
}

// homeTag is the hash tag of $k.
const homeTag = "{0}"

// measure runs all rounds on values with the given number of elements.
func (c comparison) measure(t *testing.T, calls []*sizedCall, elements int) (all []measurement) {
	d := &sizedDeployment{virtualNodes: startVirtual(t, c.nodes, slices.Concat(c.args, []string{"--maxmemory", "8gb"})...), elements: elements}
	defer d.close()
	d.client = d.clients[0]
	d.awaitSpreadLeaders()
	var templates []string
	for _, f := range c.fixtures {
		templates = append(templates, homeTag+f.name)
		d.build(&f, homeTag+f.name, elements)
	}
	if slices.Contains(c.args, "--value-compression") {
		servertest.Eventually(t, "the strings are compressed", func() bool { return d.servers[0].Keyspace.Memory().Compression.Values == int64(len(templates)) })
	}
	var afterRestart []*preparedRound
	for _, restarted := range []bool{false, true} {
		for _, across := range []bool{false, true}[:min(c.nodes, 2)] {
			for _, wrapper := range []string{"plain", "MULTI", "script"} {
				if p := d.prepare(calls, round{wrapper, across, restarted, c.nodes == 1}); restarted {
					afterRestart = append(afterRestart, p)
				} else {
					all = append(all, d.run(p)...)
				}
			}
		}
	}
	d.must(append([]string{"UNLINK"}, templates...)...)
	d.restartFromSnapshot()
	for _, p := range afterRestart {
		all = append(all, d.run(p)...)
	}
	return all
}

// A preparedRound is a round whose keys exist.
type preparedRound struct {
	round
	awayTag string // hash tag of $other
	calls   []*sizedCall
	words   [][]string // of each call, without placeholders
	keys    []string
}

// prepare copies the fixtures' values to the keys of a round.
func (d *sizedDeployment) prepare(calls []*sizedCall, r round) *preparedRound {
	p := &preparedRound{round: r, awayTag: homeTag, calls: calls}
	if r.across {
		p.awayTag = d.tagOfAnotherPartition(!r.restarted)
	}
	for i, call := range calls {
		words := p.expand(i, d.elements)
		p.words = append(p.words, words)
		for j, word := range strings.Fields(call.text) {
			if !strings.HasPrefix(words[j], "{") || word == words[j] || slices.Contains(p.keys, words[j]) {
				continue
			}
			switch p.keys = append(p.keys, words[j]); word {
			case "$k", "$own":
				d.must("COPY", homeTag+call.fixture.name, words[j])
			case "$other":
				d.build(call.fixture, words[j], otherElements)
			}
		}
	}
	return p
}

func (d *sizedDeployment) build(f *fixture, key string, elements int) {
	for _, call := range f.build(key, elements) {
		d.must(call...)
	}
}

// tagOfAnotherPartition returns a hash tag outside the partition of $k, with or without the same leader.
func (d *sizedDeployment) tagOfAnotherPartition(sameLeader bool) string {
	for i := range 1000 {
		tag := fmt.Sprintf("{%d}", i)
		if d.partition(tag) != d.partition(homeTag) && (d.leader(tag) == d.leader(homeTag)) == sameLeader {
			return tag
		}
	}
	d.t.Fatalf("the leaders are not spread over the nodes: %+v", d.servers[0].Node().Topology().Partitions)
	return ""
}

// awaitSpreadLeaders waits until each node leads its share of the partitions.
func (d *sizedDeployment) awaitSpreadLeaders() {
	servertest.Eventually(d.t, "the leaders are spread", func() bool {
		if d.network == nil {
			return true
		}
		led := make([]int, len(d.servers))
		for _, p := range d.servers[0].Node().Topology().Partitions {
			for i := range led {
				if p.Leader == virtualID(i) {
					led[i]++
				}
			}
		}
		return slices.Min(led) >= d.servers[0].Cluster.Shards.Layout().Durable().Count()/len(led)
	})
}

func (d *sizedDeployment) partition(key string) int {
	return d.servers[0].Cluster.Shards.Layout().Durable().Of([]byte(key))
}

// leader returns the index of the node that leads a key's partition.
func (d *sizedDeployment) leader(key string) int {
	id := d.servers[0].Node().Topology().Partitions[d.partition(key)].Leader
	return slices.IndexFunc(d.servers, func(srv *Server) bool { return srv.Node().ID() == id })
}

// expand replaces the placeholders of a call.
func (p *preparedRound) expand(index, elements int) []string {
	call := p.calls[index]
	shared, own := fmt.Sprint(p.round, ":", call.fixture.name), fmt.Sprint(p.round, ":", index)
	replacements := []string{
		"$k", homeTag + shared, "$own", homeTag + own, "$other", p.awayTag + "other:" + shared, "$new", p.awayTag + "new:" + own,
		"$renamed", homeTag + "renamed:" + shared, "$mid", strconv.Itoa(elements / 2), "#mid", element(elements / 2), "#last", element(elements - 1),
	}
	for i := range 10 {
		replacements = append(replacements, fmt.Sprint("#", i), element(i))
	}
	words, replacer := strings.Fields(call.text), strings.NewReplacer(replacements...)
	for i, word := range words {
		if words[i] = replacer.Replace(word); word == "$value" {
			words[i] = strings.Repeat("v", elements*elementBytes)
		}
	}
	return words
}

// run measures the calls of a round, and deletes its keys.
func (d *sizedDeployment) run(p *preparedRound) (all []measurement) {
	time.Sleep(2 * time.Second) // the background work of earlier commands ends
	switch {
	case p.standalone:
		d.client = d.clients[0]
	case p.restarted:
		d.client = d.clients[(d.leader(homeTag)+1)%len(d.clients)]
	default:
		d.client = d.clients[d.leader(homeTag)]
	}
	// A node allocates its table of watches at the first WATCH, and the leaders differ between deployments.
	d.must("WATCH", homeTag, p.awayTag)
	d.must("UNWATCH")
	d.pauseBackground(true)
	emptyPools()
	for i, call := range p.calls {
		for _, request := range p.requests(call, p.words[i]) {
			all = append(all, measurement{call, p.round, d.measure(call, p.round, request)})
		}
	}
	d.pauseBackground(false)
	d.must(append([]string{"UNLINK"}, p.keys...)...)
	for _, call := range []string{"SELECT 1", "FLUSHDB", "SELECT 0"} {
		d.must(strings.Fields(call)...)
	}
	return all
}

// pauseBackground stops or resumes the nodes' background task and the garbage collector.
func (d *sizedDeployment) pauseBackground(paused bool) {
	for _, srv := range d.servers {
		srv.PauseCron(paused)
	}
	synctest.Wait()
	if paused {
		debug.SetGCPercent(-1)
	} else {
		debug.SetGCPercent(100)
	}
}

// emptyPools drops the buffers in sync.Pools, so that a call that copies a value must allocate for it.
func emptyPools() {
	runtime.GC()
	runtime.GC()
}

// emptyBufferPool is emptyPools for bufpool. It needs no collection, so it can run before every call.
func emptyBufferPool() {
	bufpool.Trim()
	bufpool.Trim()
}

// requests returns the pipelines that run a call in a round. A transaction also uses a key in the
// partition of $other. It writes that key, and for a read-only call a second transaction only reads it.
func (p *preparedRound) requests(call *sizedCall, words []string) (pipelines [][][]string) {
	var args [][]byte
	for _, word := range words {
		args = append(args, []byte(word))
	}
	refs, _ := call.cmd.KeyRefs(args, nil)
	second := p.awayTag + "second"
	if p.wrapper == "plain" || len(refs) == 0 && p.across || call.cmd.Is(command.NoScript) {
		return [][][]string{{words}}
	}
	companions := []string{"INCR"}
	if call.cmd.Is(command.Read) && p.across {
		companions = append(companions, "EXISTS")
	}
	for _, companion := range companions {
		if p.wrapper == "MULTI" {
			pipelines = append(pipelines, [][]string{{"MULTI"}, {companion, second}, words, {"EXEC"}})
			continue
		}
		eval := []string{"EVAL", "redis.call('" + companion + "', KEYS[1]) return redis.call(unpack(ARGV))", strconv.Itoa(1 + len(refs)), second}
		for _, ref := range refs {
			eval = append(eval, words[ref.Pos])
		}
		pipelines = append(pipelines, [][]string{append(eval, words...)})
	}
	return pipelines
}

// measure returns the work that a pipeline causes on all nodes, and checks its reply.
func (d *sizedDeployment) measure(call *sizedCall, r round, pipeline [][]string) (w work) {
	request := encode(pipeline...)
	synctest.Wait()
	d.finishEarlierCalls()
	emptyBufferPool()
	before := d.countersOfNodes()
	allocated := goHeapAllocated()

	reply := d.exchange(request, len(pipeline))
	synctest.Wait()

	w[goHeap] = goHeapAllocated() - allocated
	for i, after := range d.countersOfNodes() {
		for k := range after {
			w[k] = max(w[k], after[k]-before[i][k])
		}
	}
	// The followers need one copy of the reply of a transaction that writes, so that it survives a failover.
	if len(pipeline) > 1 && pipeline[1][0] == "INCR" || pipeline[0][0] == "EVAL" && strings.Contains(pipeline[0][1], "'INCR'") {
		w[logged] -= int64(len(d.servers)-1) * stringBytes(reply)
	}
	if len(pipeline) > 1 && len(reply.Elems) == 2 {
		reply = reply.Elems[1]
	}
	if !succeeded(reply, call.want) {
		d.t.Errorf("%s on a %s of %d elements (%s) replied %.200s", call.text, call.fixture.name, d.elements, r, protocol.Format(reply))
	}
	return w
}

func stringBytes(r protocol.Reply) int64 {
	n := int64(len(r.Str))
	for _, element := range r.Elems {
		n += stringBytes(element)
	}
	return n
}

// finishEarlierCalls completes the work that the next write would otherwise be charged for. Followers apply an
// entry when a later message tells them that it is committed, and writes help to free deleted collections.
func (d *sizedDeployment) finishEarlierCalls() {
	for end := time.Now().Add(time.Minute); d.network != nil && !d.replicasAgree(); synctest.Wait() {
		if time.Sleep(50 * time.Millisecond); time.Now().After(end) {
			d.t.Fatal("the followers do not catch up")
		}
	}
	for _, srv := range d.servers {
		for srv.Keyspace.Memory().Gone > 0 && srv.Keyspace.Maintain(1000) {
		}
	}
}

// goHeapAllocated leaves out the arrays of the Raft logs. They double on all replicas during whichever call
// fills them, and that call differs between deployments.
func goHeapAllocated() int64 {
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.TotalAlloc) - group.LogArraysAllocated()
}

func (d *sizedDeployment) countersOfNodes() (all []work) {
	for _, srv := range d.servers {
		stored := srv.Keyspace.Work()
		w := work{storeHeap: stored.Allocated, visited: stored.Visited, logged: srv.Disk.Info().Grown}
		if node := srv.Node(); node != nil {
			traffic := node.Figures().Bus
			w[logged] = int64(traffic.BytesOut + traffic.StreamBytesOut)
		}
		all = append(all, w)
	}
	return all
}

func succeeded(r protocol.Reply, want string) bool {
	for len(r.Elems) > 0 {
		r = r.Elems[0]
	}
	got := string(r.Str)
	switch {
	case r.Kind == protocol.ErrorKind:
		return false
	case r.Kind == protocol.IntKind:
		got = strconv.FormatInt(r.Int, 10)
	case r.Str == nil:
		got = protocol.Format(r)
	}
	if want != "" {
		return got == want || want == "any"
	}
	return r.Int > 0 || len(r.Str) > 0
}

// exchange sends a request and returns the last of its replies.
func (d *sizedDeployment) exchange(request []byte, replies int) (last protocol.Reply) {
	go d.client.Conn.Write(request) // a pipe has no buffer for the first replies
	for range replies {
		last = d.client.Reply()
	}
	return last
}

func (d *sizedDeployment) must(words ...string) protocol.Reply {
	reply := d.exchange(encode(words), 1)
	if reply.Kind == protocol.ErrorKind {
		d.t.Fatalf("%.100q: %s", words[:min(len(words), 4)], reply.Str)
	}
	return reply
}

func (d *sizedDeployment) restartFromSnapshot() {
	if d.network == nil {
		d.must("BGREWRITEAOF")
		servertest.Eventually(d.t, "the rewrite ends", func() bool { return d.client.Info("aof_rewrite_in_progress") == "0" })
	}
	d.finishEarlierCalls() // a follower that is behind would need a resync
	d.restart()
	d.awaitSpreadLeaders()
}
