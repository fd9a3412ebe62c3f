//go:build unix

package migration

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/tests/internal/commandgen"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// TestGeneratedMigrations migrates generated commands from Redis 8 to a cluster, and injects one
// fault into each migration. Either the migration succeeds, the target equals the current primary
// and all source servers are fenced; or it fails and the source is as it was.
//
// Without DURATION, one round has three random scenarios, or at night covers every fault and every phase.
// With DURATION, each round
// injects every fault into every phase. The seed determines the commands and the point of each
// fault, but not how the workload interleaves with the migration.
func TestGeneratedMigrations(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	var duration time.Duration
	if text := os.Getenv("DURATION"); text != "" {
		var err error
		duration, err = time.ParseDuration(text)
		must(t, err)
	}
	bin, cluster, seed := newerServer(t, "Redis8"), startCluster(t), suite.Seed(t)
	outcomes := map[string]int{}
	for deadline, first := time.Now().Add(duration), seed; !t.Failed() && (seed == first || time.Now().Before(deadline)); seed++ {
		for i, s := range scenarios(rand.New(rand.NewPCG(seed, 0)), duration > 0) {
			if seed != first && time.Now().After(deadline) {
				break
			}
			t.Run(fmt.Sprintf("%d/%s,%s", seed, s.phase.name, s.fault.name), func(t *testing.T) {
				r := rand.New(rand.NewPCG(seed, uint64(i+1)))
				t.Logf("fault after %d further commands; at the reply: %t", s.skip, s.atReply)
				outcome := (&trial{t: t, r: r, scenario: s}).run(bin, cluster.Node(r.IntN(3)).Addr())
				if outcomes[outcome]++; s.want != "" && outcome != s.want {
					t.Errorf("the outcome is %q, want %q", outcome, s.want)
				}
			})
		}
	}
	for _, outcome := range slices.Sorted(maps.Keys(outcomes)) {
		t.Logf("%d migrations: %s", outcomes[outcome], outcome)
	}
}

// The outcomes of a trial.
const (
	outcomeUndisturbed = "completed without a fault"
	outcomeSurvived    = "completed despite a fault"
	outcomeReleased    = "failed and left the source as it was"
	outcomeRepaired    = "failed, and the next run printed a repair"
)

// scenario states when a trial injects which fault.
type scenario struct {
	phase   migrationPhase
	fault   migrationFault
	skip    int    // commands after the first one of the phase
	atReply bool   // the server has run the command, but its reply is withheld
	want    string // the outcome; "": any
}

// scenarios returns a round. It starts with one certain scenario for each outcome, so that a
// migration that always fails, or a fault that is never injected, cannot pass.
func scenarios(r *rand.Rand, exhaustive bool) []scenario {
	phase := func(name string) migrationPhase {
		return migrationPhases[slices.IndexFunc(migrationPhases, func(p migrationPhase) bool { return p.name == name })]
	}
	certain := []scenario{
		{phase: migrationPhase{name: "never"}, fault: migrationFault{name: "none"}, want: outcomeUndisturbed},
		{phase: phase("replay"), fault: cutTarget, want: outcomeSurvived},
		{phase: phase("comparison"), fault: killedPrimary, want: outcomeReleased},
		{phase: phase("replica-fence"), fault: killedMigration, atReply: true, want: outcomeRepaired},
	}
	var random []scenario
	phases := r.Perm(len(migrationPhases))
	for i, fault := range r.Perm(len(migrationFaults)) {
		for j, p := range phases {
			if exhaustive || j == i%len(phases) {
				skip := min(r.IntN(3), 1) * r.IntN(migrationPhases[p].commands)
				random = append(random, scenario{phase: migrationPhases[p], fault: migrationFaults[fault], skip: skip, atReply: r.IntN(2) == 0})
			}
		}
	}
	r.Shuffle(len(random), func(i, j int) { random[i], random[j] = random[j], random[i] })
	if !exhaustive {
		random = random[:suite.Nightly(3, len(random))]
	}
	return append(certain, random...)
}

// migrationPhase is recognized by its first command.
type migrationPhase struct {
	name     string
	onTarget bool
	first    string // a prefix of the command
	paused   bool   // the command follows CLIENT PAUSE
	commands int    // how many commands a fault is spread over
}

const (
	beforeCopy     = "before-copy"
	duringSnapshot = "snapshot"
	duringReplay   = "replay"
)

var migrationPhases = []migrationPhase{
	{name: beforeCopy, commands: 40},
	{name: duringSnapshot, first: "PSYNC", commands: 12},
	{name: duringReplay, onTarget: true, first: "INCR counter", commands: 20},
	{name: "comparison", first: "SCAN", commands: 500},
	{name: "replica-fence", first: "CONFIG SET min-replicas-to-write", commands: 5},
	{name: "pause", first: "CLIENT PAUSE", commands: 10},
	{name: "primary-fence", first: "CONFIG SET min-replicas-to-write", paused: true, commands: 20},
	{name: "handover", onTarget: true, first: "DEL cached:migrate:incomplete", commands: 5},
}

type migrationFault struct {
	name   string
	inject func(*trial, *tappedConn)
	// preventsRelease is set if the migration has no chance to release the source.
	preventsRelease bool
}

func signalFault(name string, signal syscall.Signal) migrationFault {
	return migrationFault{name: name, inject: func(tr *trial, _ *tappedConn) {
		tr.m.cmd.Process.Signal(signal) //nolint:errcheck // it may have exited
	}}
}

var (
	cutTarget       = migrationFault{name: "cut-target", inject: func(tr *trial, _ *tappedConn) { tr.target.cut() }}
	killedPrimary   = migrationFault{name: "killed-primary", inject: func(tr *trial, _ *tappedConn) { tr.source.promote(tr.r, true) }}
	killedMigration = migrationFault{name: "SIGKILL", preventsRelease: true, inject: func(tr *trial, held *tappedConn) {
		tr.m.kill()
		held.cut()
	}}

	migrationFaults = []migrationFault{
		signalFault("SIGINT", syscall.SIGINT), signalFault("SIGTERM", syscall.SIGTERM), signalFault("SIGHUP", syscall.SIGHUP),
		cutTarget, killedPrimary, killedMigration,
		{name: "FAILOVER", inject: func(tr *trial, _ *tappedConn) { tr.source.failOver() }},
		{name: "promoted-replica", inject: func(tr *trial, _ *tappedConn) {
			old := tr.source.primary.Load()
			tr.source.promote(tr.r, false)
			if tr.phase.name == beforeCopy { // the migration may never have seen the replica
				tr.source.announce(old)
			}
		}},
		{name: "cut-one", inject: func(_ *trial, held *tappedConn) { held.cut() }},
		{name: "cut-source", inject: func(tr *trial, _ *tappedConn) {
			for _, server := range tr.source.servers {
				server.tap.cut()
			}
		}},
		{name: "unreachable-primary", preventsRelease: true, inject: func(tr *trial, _ *tappedConn) {
			tr.source.primary.Load().tap.unreachable.Store(true)
			tr.source.primary.Load().tap.cut()
		}},
	}
)

// trial is one migration with one fault.
type trial struct {
	scenario
	t      *testing.T
	r      *rand.Rand
	source *tappedSource
	target *tap
	writes *workload
	m      *migration

	held     chan heldConn
	injected bool

	mu           sync.Mutex // guards the fields below and skip
	armed, begun bool       // the phase can begin; it has begun
	triggered    bool
	paused       bool     // the migration has sent CLIENT PAUSE
	sourceWrites []string // sent by the migration
}

// heldConn is a connection that waits for the fault to be injected.
type heldConn struct {
	*tappedConn
	resume chan struct{}
}

func (tr *trial) run(bin, targetAddr string) (outcome string) {
	t := tr.t
	tr.held, tr.armed = make(chan heldConn, 1), tr.phase.name == beforeCopy || tr.phase.name == duringSnapshot
	tr.writes = &workload{r: rand.New(rand.NewPCG(tr.r.Uint64(), 0)), nudges: make(chan struct{}, 1)}
	tr.source = startTappedSource(t, bin, tr.r, func(c *tappedConn, args []string) { tr.watch(c, args, false) })
	tr.target = startTap(t, func(c *tappedConn, args []string) { tr.watch(c, args, true) })
	tr.target.forwardTo(targetAddr)
	constant := tr.writeConstantKeys()
	tr.writes.source = tr.source
	for range 100 {
		must(t, tr.writes.write(false))
	}
	stopWrites := tr.writes.start(t)

	tr.m = tr.migrate()
	tr.operate()
	if tr.fault.inject != nil && !tr.begun {
		t.Errorf("the migration ended before the phase %q", tr.phase.name)
	}
	if tr.fault.preventsRelease { // the pause would end by itself
		tr.source.do(tr.source.primary.Load(), "CLIENT", "UNPAUSE")
	}
	stopWrites()
	outcome = tr.judge(targetAddr)
	tr.expectSourceAsItWas(constant)
	if tr.injected && tr.fault.preventsRelease && !t.Failed() {
		tr.m = tr.migrate()
		tr.operate()
		tr.m.exits(0, "Cutover complete")
		tr.expectCutOver(targetAddr)
	}
	return outcome
}

func (tr *trial) writeConstantKeys() storedValues {
	addr := tr.source.primary.Load().Addr
	c := dial(tr.t, addr)
	c.run("SELECT %s", constantDB)
	for _, group := range []string{"string", "hash", "list", "set", "sorted-set", "stream"} {
		for _, call := range slices.Concat(commandgen.Populate(group, group), commandgen.Populate(group, group+":ttl")) {
			c.do(call...)
		}
		c.run("EXPIRE %s:ttl 100000", group)
	}
	return readValues(tr.t, addr, constantDB)
}

func (tr *trial) migrate() *migration {
	return migrate(tr.t, tr.source.primary.Load().tap.addr, tr.target.addr, "--flush-target", patient)
}

// watch sees every command of the migration, and holds the one at which the fault is due.
func (tr *trial) watch(c *tappedConn, args []string, onTarget bool) {
	if !onTarget {
		tr.writes.nudge()
	}
	if !tr.due(c, args, onTarget) {
		return
	}
	wait := func() {
		h := heldConn{c, make(chan struct{})}
		tr.held <- h
		select {
		case <-h.resume:
		case <-tr.t.Context().Done():
		}
	}
	switch {
	case tr.phase.name == duringSnapshot: // the snapshot is longer than this
		c.hold.Store(&replyHold{bytes: 200 + 50*tr.skip, wait: wait})
	case tr.atReply:
		c.hold.Store(&replyHold{wait: wait})
	default:
		wait()
	}
}

func (tr *trial) due(c *tappedConn, args []string, onTarget bool) bool {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	if cmd := commandgen.Table().Lookup([]byte(args[0])); cmd != nil && cmd.Is(command.Write) && !onTarget {
		tr.sourceWrites = append(tr.sourceWrites, strings.Join(args, " "))
	}
	if !tr.armed || tr.triggered || c.isLink.Load() && args[0] != "PSYNC" { // acknowledgments follow a timer
		return false
	}
	line := strings.Join(args, " ")
	if tr.paused = tr.paused || strings.HasPrefix(line, "CLIENT PAUSE"); tr.begun {
		tr.skip--
	} else {
		tr.begun = onTarget == tr.phase.onTarget && strings.HasPrefix(line, tr.phase.first) && (tr.paused || !tr.phase.paused)
	}
	tr.triggered = tr.begun && (tr.skip == 0 || tr.phase.name == duringSnapshot)
	return tr.triggered
}

func (tr *trial) setArmed(armed bool) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	tr.armed = armed
}

// operate injects the fault, and acts as an operator until the migration exits. The operator
// requests the cutover at every prompt, and interrupts a migration that keeps failing.
func (tr *trial) operate() {
	const maxErrors = 2
	prompt := regexp.MustCompile(`The target has caught up|replication continues\. Type "cutover"`)
	prompts, interrupted := 0, false
	for deadline := time.Now().Add(3 * testcluster.Timeout); !tr.m.exited(); {
		select {
		case h := <-tr.held:
			tr.fault.inject(tr, h.tappedConn)
			tr.injected = true
			close(h.resume)
		case <-time.After(5 * time.Millisecond):
		}
		output := tr.m.printed()
		switch prompted := len(prompt.FindAllString(output, -1)) > prompts; {
		case time.Now().After(deadline):
			tr.t.Fatal("timed out waiting for the migration to exit")
		case strings.Count(output, "Error: ")+strings.Count(output, "lag unknown") > maxErrors && !interrupted:
			interrupted = true
			tr.m.cmd.Process.Signal(os.Interrupt) //nolint:errcheck // it may have exited
		case prompted && tr.phase.name == duringReplay && !tr.injected:
			tr.setArmed(true)
			tr.writes.nudge()
		case prompted:
			if prompts++; !tr.injected {
				for i := range 30 {
					must(tr.t, tr.writes.write(i < 10)) // no SWAPDB can follow the request
				}
			}
			tr.setArmed(tr.fault.inject != nil)
			tr.m.request("cutover")
		}
	}
	tr.setArmed(false)
	select {
	case h := <-tr.held: // the migration did not wait for the reply
		close(h.resume)
	default:
	}
	tr.awaitTaps()
}

// awaitTaps waits until the servers have run the last commands of a migration that has exited.
func (tr *trial) awaitTaps() {
	await(tr.t, "the connections to the target to close", tr.target.idle)
	for _, server := range tr.source.servers {
		server.tap.unreachable.Store(false)
		await(tr.t, "the connections to the source to close", server.tap.idle)
	}
}

// judge checks the result of the migration, and follows its instructions for releasing the source.
func (tr *trial) judge(targetAddr string) (outcome string) {
	if tr.m.cmd.ProcessState.Success() {
		tr.expectCutOver(targetAddr)
		tr.runPrintedCommands()
		if tr.injected {
			return outcomeSurvived
		}
		return outcomeUndisturbed
	}
	if !tr.injected {
		tr.t.Error("the migration failed without a fault")
	}
	if !tr.fault.preventsRelease || len(tr.source.changes()) == 0 {
		return outcomeReleased
	}
	tr.m = tr.migrate()
	tr.m.await("an earlier cutover has blocked writes")
	tr.m.await("redis-cli flags")
	tr.m.kill()
	tr.awaitTaps()
	tr.runPrintedCommands()
	return outcomeRepaired
}

var printedCommand = regexp.MustCompile(`(?m)^\s+redis-cli (?:--.* )?-h (\S+) -p (\d+) (.*)$`)

func (tr *trial) runPrintedCommands() {
	for _, line := range printedCommand.FindAllStringSubmatch(tr.m.printed(), -1) {
		for _, server := range tr.source.servers {
			if addr := line[1] + ":" + line[2]; addr == server.tap.addr || addr == server.Addr {
				tr.source.do(server, strings.Fields(line[3])...)
			}
		}
	}
}

func (tr *trial) expectCutOver(targetAddr string) {
	tr.source.expectFenced(tr.m.printed())
	dbs := []string{"0", "1", counterDB, constantDB}
	got, want := readValues(tr.t, targetAddr, dbs...), readValues(tr.t, tr.source.primary.Load().Addr, dbs...)
	if replica := tr.source.currentReplica(); replica != nil {
		// Redis does not replicate some effects, so its own replica can differ from the primary.
		replicated := readValues(tr.t, replica.Addr, dbs...)
		for name, value := range got {
			if value != want[name] && value == replicated[name] {
				tr.t.Logf("%q equals the replica's value, which differs from the primary's", name)
				want[name] = value
			}
		}
	}
	expectValues(tr.t, "the target", got, want)
}

func (tr *trial) expectSourceAsItWas(constant storedValues) {
	t, primary := tr.t, tr.source.primary.Load()
	if changes := tr.source.changes(); len(changes) > 0 {
		t.Fatalf("the configuration of the source has changed:\n%s", strings.Join(changes, "\n"))
	}
	values := readValues(t, primary.Addr, constantDB)
	expectValues(t, "the source", values, constant)
	tr.mu.Lock()
	if len(tr.sourceWrites) > 0 {
		t.Errorf("the migration wrote to the source: %.500q", tr.sourceWrites)
	}
	tr.mu.Unlock()
	tr.source.reconfigure()
	c := dial(t, primary.Addr)
	c.run("SELECT %s", counterDB)
	if n, _ := strconv.ParseInt(c.run("INCR counter"), 10, 64); n <= primary.acked {
		t.Errorf("the source's counter is %d, but it has acknowledged %d", n-1, primary.acked)
	}
}
