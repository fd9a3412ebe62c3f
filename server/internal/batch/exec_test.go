package batch

import (
	"slices"
	"strings"
	"testing"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/request"
)

func TestExecRunsTheQueueAndReturnsItsMemory(t *testing.T) {
	f := newFixture(t)
	c := f.connect(ClientPort)
	c.watch("k")
	c.queue("SET k 1", "LPUSH k x", "INCR k")
	if n := c.QueueLen(); n != 3 || f.queued != c.Transaction().Bytes() || f.queued == 0 {
		t.Errorf("%d commands are queued, and %d bytes are charged", n, f.queued)
	}
	f.expect(c.do("EXEC"), "*3 +OK -"+string(protocol.ErrWrongType)+" :2")
	if c.InMulti() || c.QueueLen() != -1 || f.queued != 0 || f.Engine.Guards() != 0 {
		t.Errorf("EXEC has left %d bytes and %d guards", f.queued, f.Engine.Guards())
	}
}

func TestExecRunsNothingAfterAChangeOrARefusal(t *testing.T) {
	f := newFixture(t)
	c, other := f.connect(ClientPort), f.connect(ClientPort)
	c.watch("k")
	other.do("SET k 1")
	f.expect(c.exec("INCR k"), "*-1")

	c.Fail() // a refused WATCH
	f.expect(c.exec("INCR k"), "*-1")

	c.queue("INCR k")
	c.Fail()
	f.expect(c.do("EXEC"), "-"+string(protocol.ErrExecAbort))
	f.expect(c.exec("INCR k"), "*1 :2")
}

func TestLostGuardAbortsExecAndIsCounted(t *testing.T) {
	f := newFixture(t)
	c := f.connect(ClientPort)
	message := f.forwarded(func() { c.exec("INCR k") })
	c.replies()

	f.transact = func(b *engine.Batch) { b.Broken, b.Lost = true, true }
	f.expect(c.exec("INCR k"), "*-1")
	reply, _ := f.serve(message)
	f.expect(reply, "*-1\r\n")

	if n := c.srv.o.Stats.LostWatches.Load(); n != 2 {
		t.Errorf("%d lost guards were counted, want 2", n)
	}
}

func TestCommandThatWaitsForStripesRunsAfterTheTransaction(t *testing.T) {
	f := newFixture(t)
	f.expect(f.connect(ClientPort).exec("INCR k", "INFO", "INCR k"), "*3 :1 +local :2")
	f.expect(strings.Join(f.locals, ","), "INFO locked=false")
}

func TestSessionChecksEachCommandOfABatch(t *testing.T) {
	f := newFixture(t)
	var stages []Stage
	f.refuse = func(at Site, cmd *command.Command) error {
		if stages = append(stages, at.Stage); cmd.Name == "DEL" {
			return protocol.Error("NOPERM no")
		}
		return nil
	}
	got := f.connect(ClientPort).exec("DEL k", `EVAL "return redis.pcall('DEL', KEYS[1])" 1 k`)
	if want := []Stage{InExec, InExec, AtScriptStart, InScript}; !slices.Equal(stages, want) || strings.Count(got, "NOPERM") != 2 {
		t.Errorf("replied %q after the checks %v, want %v", got, stages, want)
	}
}

func TestScriptLocksOnlyDeclaredKeys(t *testing.T) {
	f := newFixture(t)
	c := f.connect(ClientPort)
	var all bool
	f.transact = func(b *engine.Batch) {
		all = b.All
		f.Solo.Transact(b)
	}
	for source, want := range map[string]bool{"return redis.call('SET', KEYS[1], 1)": false, "return redis.call('SET', 'other', 1)": true} {
		if got := c.do(`EVAL "` + source + `" 1 k`); got != "+OK" || all != want {
			t.Errorf("%s: replied %q; locked all keys: %v", source, got, all)
		}
	}
}

func TestStepsOfAPipelineShareOneBatch(t *testing.T) {
	f := newFixture(t)
	c, batches := f.connect(ClientPort), 0
	f.transact = func(b *engine.Batch) {
		batches++
		f.Solo.Transact(b)
	}
	steps := c.pipeline()
	var replies string
	for rest := steps; len(rest) > 0; { // on a slow machine, a batch may end early
		n := c.RunSteps(c.load(rest[0].Call), rest, nil)
		if batches--; n == 0 || batches != 0 {
			t.Fatalf("%d steps have run in %d batches", n, batches+1)
		}
		for _, st := range rest[:n] {
			replies += string(st.Reply)
		}
		rest = rest[n:]
	}
	f.expect(replies, ":1\r\n*1\r\n:2\r\n")
}

// pipeline returns a data command and a transaction.
func (c *connection) pipeline() []Step {
	c.queue("INCR k")
	return []Step{{Call: c.f.parse("INCR k")}, {Call: c.f.parse("EXEC"), Tx: c.Take(new(request.Copies))}}
}
