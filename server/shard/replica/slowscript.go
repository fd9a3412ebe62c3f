package replica

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
)

// A slow script in a central partition would stall most reads. Reads of the keys that it has not declared therefore
// pass the gate, and are ordered before the script. DESIGN.md has the safety argument.

// runningScript describes the turn that reads may pass. Only the goroutine of the run changes it.
type runningScript struct {
	mu   *sync.Mutex    // the replica's
	gate *atomic.Uint64 // the replica's

	speculation *speculation // guarded by the replica's mu; nil unless reads may pass
	declared    KeySet       // sorted; constant while speculation is set
}

// maxInterruptions is the number of invalidated attempts after which a read waits for admitWaiting, even if it may
// pass the script. The start of the run may have caused the first.
const maxInterruptions = 2

// openBypass lets reads pass a turn that is about to run, if that is safe. closeBypass must follow.
func (run *Run) openBypass(t *engine.Batch) {
	r, s := run.replica, run.s
	switch {
	case !t.MayRunLong || len(t.Keys) == 0 || !r.host.Layout().Central(r.p) || s.locked || s.readOnly:
		return
	case run.aborted || run.draft.SawExpiry: // the effects may not list all keys that the run has changed
		return
	case r.host.Engine.Hears(command.NotifyKeyMiss): // the events of the reads would pile up until the commit
		return
	}
	run.hideEffects()
	declared := &r.script.declared
	declared.Reset()
	for _, key := range t.Keys {
		declared.hashes = append(declared.hashes, HashKey(key))
	}
	slices.Sort(declared.hashes)
	t.BeforeChange = r.script.checkDeclared

	r.mu.Lock()
	r.script.speculation = s
	waiting := len(r.queue.waitingReads)
	r.mu.Unlock()
	if waiting != run.readsLeft { // hundreds of turns must not check the same reads
		run.readsLeft = r.admitWaiting()
	}
}

// checkDeclared closes the bypass unless a call changes only declared keys. It implements Batch.BeforeChange.
func (rs *runningScript) checkDeclared(c *engine.Call) {
	if rs.speculation == nil {
		return
	}
	var room [4][]byte
	undeclared := func(key []byte) bool { return !rs.declared.has(key) }
	if c == nil || !NamesItsKeys(c.Cmd) || slices.ContainsFunc(c.Cmd.KeysOf(c.Args, room[:0]), undeclared) {
		rs.closeBypass()
	}
}

// closeBypass keeps readers out again, and invalidates the reads in progress.
func (rs *runningScript) closeBypass() {
	if rs.speculation == nil {
		return
	}
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.speculation = nil
	rs.gate.Add(2)
}

// bypassedSpeculation returns the speculation of the running script, if its run has left the keys unchanged and the
// script has not declared them. Otherwise it returns nil. It must be called with mu held.
func (r *Replica) bypassedSpeculation(keys KeySet) *speculation {
	s := r.script.speculation
	if s == nil || s.failed || s.ended || r.state.get().hidden != speculating || keys.all {
		return nil
	}
	if slices.ContainsFunc(keys.hashes, r.script.declared.hasHash) || int(s.uncommitted.latest(keys)) > len(s.committed)+len(s.runs) {
		return nil
	}
	return s
}
