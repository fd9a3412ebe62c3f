package script

import (
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
)

// Host is the node as a script sees it. Its methods are called on the goroutine
// that runs the script.
type Host interface {
	// Refuse says why a command may not run, or nil: the user's rights, memory.
	Refuse(cmd *command.Command, args [][]byte) error
	// Refused is told of each command that does not run, and of the error that the
	// script gets for it. cmd is nil when there is none of that name.
	Refused(cmd *command.Command, text string)
	// Call runs a command and has it write its reply to out. The arguments are
	// lent: they change at the next call.
	Call(cmd *command.Command, args [][]byte, out *protocol.Writer)
	// Allowed is redis.acl_check_cmd.
	Allowed(cmd *command.Command, args [][]byte) bool
	// Log is redis.log; level is 0 (debug) to 3 (warning).
	Log(level int, text string)
}

// Run is one run of one script. Its exported fields are set before it begins.
type Run struct {
	Host     Host
	Limits   Limits
	Seed     uint64
	Opened   bool // commands flagged noscript are left to Host.Refuse
	ReadOnly bool // it may not write

	// StableArgs promises that the arguments are on the Go heap and never change once they are detached from
	// bufpool. Otherwise they are valid only during the run, and a library with variables gets copies.
	StableArgs bool

	// Long, if not nil, is called once, on the script's goroutine, when it has
	// run for so long that nobody should wait for it.
	Long func()
	// Clock, if not nil, is os.clock: time that passes.
	Clock func() time.Duration
	// Collect, if not nil, collects garbage before a script is ended for want of
	// memory.
	Collect func()
	// Budget, if not nil, reserves memory for the values and the result of the script.
	Budget *command.Budget

	replyUnused bool
	outOfMemory bool
	timedOut    bool
	long        bool
	function    bool // a library's function, not a script
	stateful    bool // its library has variables
	state       atomic.Int32
}

// ReplyUnused reports, during Host.Call, whether the script ignores the reply unless it is an error.
func (r *Run) ReplyUnused() bool { return r.replyUnused }

// OutOfMemory reports whether the script's values or its result have exceeded their limit.
func (r *Run) OutOfMemory() bool { return r.outOfMemory }

func (r *Run) unwound() bool { return r.Budget != nil && r.Budget.Attempt().Unwound() }

func (r *Run) speculative() bool { return r.Budget != nil && r.Budget.Attempt().Speculative() }

// States of a run: the first two to come decide.
const (
	harmless = iota // it has not written
	wrote
	killedByUser
	aborted
)

// write notes that the script is about to write. False: it was killed before.
func (r *Run) write() bool {
	return r.state.CompareAndSwap(harmless, wrote) || r.state.Load() == wrote
}

// Wrote tells whether the script has sent a command that writes.
func (r *Run) Wrote() bool { return r.state.Load() == wrote }

// Kill ends the script from another goroutine, unless it has written. It is
// refused then, and ok is false.
func (r *Run) Kill() (ok bool) {
	return r.state.CompareAndSwap(harmless, killedByUser) || r.killed()
}

// KillWriter is Kill for a host that rolls back the writes of a script that has been Interrupted.
func (r *Run) KillWriter() {
	if !r.Kill() {
		r.state.CompareAndSwap(wrote, killedByUser)
	}
}

// Interrupted reports whether the script has been killed, or has reached Limits.Until.
func (r *Run) Interrupted() bool { return r.timedOut || r.state.Load() == killedByUser }

// Abort ends the script from another goroutine whatever it has done: the node
// closes.
func (r *Run) Abort() { r.state.Store(aborted) }

// Aborted tells whether Abort was called: the script may have done a part of its work.
func (r *Run) Aborted() bool { return r.state.Load() == aborted }

func (r *Run) killed() bool { return r.state.Load() >= killedByUser }
