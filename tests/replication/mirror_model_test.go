package replication

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/tests/internal/commandgen"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// TestMirrorModel runs random writes on a source whose target holds different data, during outages and
// refusals. Written keys must converge, and no other key may change. The long run uses a source of three
// nodes and stops one of them. To run it for longer:
//
//	TESTS=long DURATION=15m go test -timeout 0 -run TestMirrorModel ./tests/replication
func TestMirrorModel(t *testing.T) {
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	var duration time.Duration
	if text := os.Getenv("DURATION"); text != "" {
		var err error
		if duration, err = time.ParseDuration(text); err != nil {
			t.Fatalf("DURATION: %v", err)
		}
	}
	seed := suite.Seed(t)
	for i, mode := range []string{"VALUES", "INVALIDATE"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			m := newMirrorModel(t, mode, rand.New(rand.NewPCG(seed, uint64(i))))
			end := time.Now().Add(duration)
			for round := 0; (round < suite.Rounds(1, suite.Nightly(2, 3)) || time.Now().Before(end)) && !t.Failed(); round++ {
				m.round(round == 1 && len(m.from.Nodes) > 1)
			}
			if got := m.home.Do(t, "NODE VERIFY"); strings.Contains(got, "differ") {
				t.Errorf("replicas: %s", got)
			}
		})
	}
}

// modelKey is a key in a database.
type modelKey struct {
	db   int
	name string
}

// modelState describes the value and the expiry time of each key that exists.
type modelState map[modelKey]string

type mirrorModel struct {
	*mirrored
	t        *testing.T
	mode     string
	rand     *rand.Rand
	commands []*command.Command
	names    []string // of all keys

	// These belong to a round.
	history []string
	source  modelState
	written map[modelKey]bool // false: a command may have rewritten the key with the same value
}

var modelGroups = []string{"string", "hash", "list", "set", "sorted-set", "geo", "hyperloglog", "bloom", "json", "stream"}

const modelRights = "ACL SETUSER mirror on >secret resetkeys ~m:* +mirror|apply +mirror|drop +mirror|invalidate +scan +select"

func newMirrorModel(t *testing.T, mode string, r *rand.Rand) *mirrorModel {
	m := &mirrorModel{t: t, mode: mode, rand: r}
	if suite.IsLong() {
		m.mirrored = connectClusters(t, testcluster.RunInProcess(t, "--cluster-write-timeout", "60"), lone(t))
	} else {
		m.mirrored = connectClusters(t, lone(t), lone(t))
	}
	for _, cmd := range commandgen.Commands() {
		// Flushes and leases have rules and tests of their own.
		special := cmd.Group == "mirror" || cmd.Group == "read-through" && cmd.Name != "INVALIDATE" || cmd.Is(command.AllKeys) && !cmd.Is(command.Swaps)
		if !cmd.Is(command.Write) || special {
			continue
		}
		m.commands = append(m.commands, cmd)
		if cmd.OneKey() == 0 || cmd.Name == "MOVE" { // most bugs involve a second key
			m.commands = append(m.commands, cmd, cmd)
		}
	}
	for _, group := range modelGroups { // two keys of a group share a partition
		m.names = append(m.names, "m:{"+group+"}0", "m:{"+group+"}1", "m:"+group+"2")
	}
	harness.Expect(t, m.away, modelRights, "OK")
	return m
}

// round gives both clusters new data, writes to the source, and checks the target.
func (m *mirrorModel) round(failover bool) {
	t := m.t
	harness.Expect(t, m.home, "FLUSHALL", "OK")
	m.populate(m.home)
	if m.history == nil { // the first round's keys are older than the mirror
		harness.Expect(t, m.home, fmt.Sprintf("MIRROR ADD m %s PREFIX m: MODE %s AUTH mirror secret", m.way.Addr(), m.mode), "OK")
	}
	m.settle(t)
	if len(m.from.Nodes) > 1 {
		// A new leader resends the changes after the logged cursor, which would include this round's FLUSHALL.
		// Leaders also change without a failover, while the cluster balances them.
		time.Sleep(cursorsLogged)
	}
	harness.Expect(t, m.away, "FLUSHALL", "OK")
	m.populate(m.away)
	before := m.read(m.away)
	m.history, m.source, m.written = []string{}, m.read(m.home), map[modelKey]bool{}
	for range 3 {
		repair := m.disturb()
		for range 12 {
			m.write()
		}
		if failover {
			m.history = append(m.history, "failover")
			m.way.lead("")
			m.write()
			stopLastNode(m.from)
			m.way.lead(m.to.Nodes[0].Addr())
			failover = false
		}
		time.Sleep(roundEvery) // the mirror meets the fault
		repair()
	}
	m.from.Await("all keys are delivered", func() bool {
		return mirrorFigure(t, m.home, "to-send") == 0 && mirrorFigure(t, m.home, "refused") == 0 && mirrorFigure(t, m.home, "to-send") == 0
	})
	m.check(before, m.read(m.away))
}

// populate creates a random subset of the keys, with random TTLs that make their states differ.
func (m *mirrorModel) populate(w *harness.Wire) {
	var calls [][]string
	for db := range 2 {
		calls = append(calls, []string{"SELECT", strconv.Itoa(db)})
		for i, name := range m.names {
			if m.rand.IntN(3) > 0 {
				calls = append(calls, commandgen.Populate(modelGroups[i/3], name)...)
				calls = append(calls, []string{"EXPIRE", name, strconv.Itoa(1e6 + m.rand.IntN(1e6))})
			}
		}
	}
	w.Pipeline(m.t, calls)
}

// disturb starts a random fault, and returns the function that ends it.
func (m *mirrorModel) disturb() (repair func()) {
	fault := func(start, end string) func() {
		m.history = append(m.history, "target: "+start)
		harness.Expect(m.t, m.away, start, "OK")
		return func() { m.away.Do(m.t, end) }
	}
	switch m.rand.IntN(5) {
	case 0:
		m.history = append(m.history, "outage")
		m.way.lead("")
		return func() { m.way.lead(m.to.Nodes[0].Addr()) }
	case 1:
		return fault("ACL SETUSER mirror -select", modelRights)
	case 2:
		return fault("ACL SETUSER mirror resetkeys ~m:*0", modelRights)
	case 3:
		return fault("PREFIX SET m: POLICY noeviction QUOTA 1", "PREFIX DEL m:")
	}
	return func() {}
}

// write runs a random command directly, in a transaction or in a script, and records the keys that it has written.
func (m *mirrorModel) write() {
	g := commandgen.Generator{Rand: m.rand, Key: func(group string) string {
		if i := slices.Index(modelGroups, group); i >= 0 && m.rand.IntN(8) > 0 {
			return m.names[3*i+m.rand.IntN(3)]
		}
		return m.names[m.rand.IntN(len(m.names))]
	}}
	cmd, db := m.commands[m.rand.IntN(len(m.commands))], m.rand.IntN(2)
	call := g.Call(cmd)
	calls := [][]string{{"SELECT", strconv.Itoa(db)}}
	switch way := m.rand.IntN(4); {
	case way == 0:
		calls = append(calls, []string{"MULTI"}, call, []string{"EXEC"})
	case way == 1:
		calls = append(calls, []string{"MULTI"}, []string{"SET", "unmirrored", "x"}, call, []string{"EXEC"})
	case way == 2 && !cmd.Is(command.NoScript):
		calls = append(calls, append([]string{"EVAL", "return redis.call(unpack(ARGV))", "0"}, call...))
	default:
		calls = append(calls, call)
	}
	replies := m.home.Pipeline(m.t, calls)
	reply := protocol.Format(replies[len(replies)-1])
	m.history = append(m.history, fmt.Sprintf("%q: %q", calls, reply))

	before := m.source
	m.source = m.read(m.home)
	if !strings.Contains(reply, "(error)") {
		m.noteNamedKeys(cmd, call, db)
	}
	// A new TTL does not replace a different value on the target.
	onlyTTL := m.mode == "VALUES" && (strings.Contains(cmd.Name, "EXPIRE") || strings.HasSuffix(cmd.Name, "PERSIST") || strings.HasSuffix(cmd.Name, "GETEX"))
	for key := range m.keys {
		if before[key] != m.source[key] {
			m.written[key] = m.written[key] || !onlyTTL || m.source[key] == ""
		}
	}
}

// noteNamedKeys records the writes of a successful call that a comparison of the source's states cannot show.
func (m *mirrorModel) noteNamedKeys(cmd *command.Command, call []string, db int) {
	var args [][]byte
	for _, word := range call {
		args = append(args, []byte(word))
	}
	cmd.EachChanged(args, func(name []byte) {
		switch key := (modelKey{db, string(name)}); {
		case cmd.Name == "DEL" || cmd.Name == "UNLINK" || cmd.Name == "INVALIDATE" || cmd.Name == "DELEX" && len(call) == 2:
			m.written[key] = true
		case m.source[key] != "" && !m.written[key]:
			m.written[key] = false
		}
	})
	if cmd.Is(command.Swaps) && call[1] != call[2] { // equal values change places too
		for key := range maps.Keys(m.source) {
			m.written[key] = true
		}
	}
}

func (m *mirrorModel) keys(yield func(modelKey) bool) {
	for db := range 2 {
		for _, name := range m.names {
			if !yield(modelKey{db, name}) {
				return
			}
		}
	}
}

// check compares the target's states before and after a round.
func (m *mirrorModel) check(before, after modelState) {
	for key := range m.keys {
		converged := m.source[key]
		if m.mode == "INVALIDATE" {
			converged = ""
		}
		switch surely, maybe := m.written[key]; {
		case maybe && after[key] == converged:
		case surely:
			m.t.Errorf("%v was written: the target has %q, want %q", key, after[key], converged)
		case after[key] != before[key]:
			m.t.Errorf("%v was not written: the target has %q, want %q", key, after[key], before[key])
		}
	}
	if m.t.Failed() {
		m.t.Logf("the round:\n%s\n%s", strings.Join(m.history, "\n"), m.home.Do(m.t, "MIRROR LIST"))
	}
}

// read returns a cluster's state, independent of how its values are encoded.
func (m *mirrorModel) read(w *harness.Wire) modelState {
	state := modelState{}
	for db := range 2 {
		calls := [][]string{{"SELECT", strconv.Itoa(db)}}
		for _, name := range m.names {
			calls = append(calls, []string{"TYPE", name})
		}
		kinds := w.Pipeline(m.t, calls)[1:]
		calls = nil
		for i, name := range m.names {
			if kind := string(kinds[i].Str); kind != "none" {
				calls = append(calls, readerOf(kind, name), []string{"PEXPIRETIME", name})
			}
		}
		for i, r := range w.Pipeline(m.t, calls) {
			state[modelKey{db, calls[i][1]}] += describeReply(calls[i][0], r) + " "
		}
	}
	return state
}

func readerOf(kind, key string) []string {
	switch kind {
	case "string":
		return []string{"GET", key}
	case "hash":
		return []string{"HGETALL", key}
	case "list":
		return []string{"LRANGE", key, "0", "-1"}
	case "set":
		return []string{"SORT_RO", key, "ALPHA"}
	case "zset":
		return []string{"ZRANGE", key, "0", "-1", "WITHSCORES"}
	}
	return []string{"DUMP", key}
}

func describeReply(cmd string, r protocol.Reply) string {
	if cmd != "HGETALL" {
		return protocol.Format(r)
	}
	fields := map[string]string{}
	for pair := range slices.Chunk(r.Elems, 2) {
		fields[string(pair[0].Str)] = string(pair[1].Str)
	}
	return fmt.Sprint(fields)
}
