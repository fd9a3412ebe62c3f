package server

import (
	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/reserve"
)

// argCopies lists the pooled buffers that hold the large arguments of a worker's call or of a transaction.
type argCopies [][]byte

// borrowsArgs reports whether a command is known to keep no argument after it has run.
func borrowsArgs(cmd *command.Command) bool {
	return cmd.Run != nil && cmd.HasKeys() && !cmd.Is(command.Blocking) || runsScript(cmd)
}

// add copies the arguments of a command, and uses pooled buffers if the command only borrows them. c may be nil.
func (c *argCopies) add(cmd *command.Command, args [][]byte) [][]byte {
	if !borrowsArgs(cmd) || requestSize(args) > reserve.Slack {
		return copyArgs(args)
	}
	return copyArgsTo(c, args)
}

// copyArgs copies arguments to the Go heap, because the input buffer is reused while a session is suspended.
func copyArgs(args [][]byte) [][]byte { return copyArgsTo(nil, args) }

// copyArgsTo is like copyArgs, but puts large arguments into pooled buffers unless copies is nil.
func copyArgsTo(copies *argCopies, args [][]byte) [][]byte {
	pooled := func(a []byte) bool { return copies != nil && len(a) >= bufpool.Smallest }
	size := 0
	for _, a := range args {
		if !pooled(a) {
			size += len(a)
		}
	}
	flat := make([]byte, 0, size)
	out := make([][]byte, len(args))
	for i, a := range args {
		if pooled(a) {
			out[i] = bufpool.Clone(a)[:len(a):len(a)]
			*copies = append(*copies, out[i])
			continue
		}
		flat = append(flat, a...)
		out[i] = flat[len(flat)-len(a) : len(flat) : len(flat)]
	}
	return out
}

// retain adds the pooled buffer that contains an argument, if there is one.
func (c *argCopies) retain(arg []byte) {
	bufpool.Retain(arg)
	*c = append(*c, arg)
}

// release returns the buffers to the pool. The arguments must not be used afterwards.
func (c *argCopies) release() {
	for _, b := range *c {
		bufpool.Release(b)
	}
	*c = nil
}

// detach leaves the buffers to the garbage collector, so that the arguments stay valid.
func (c *argCopies) detach() {
	for _, b := range *c {
		bufpool.Detach(b)
	}
	*c = nil
}

// detachKeptArgs leaves the arguments of a finished batch to the garbage collector if the log may still read them.
func (s *session) detachKeptArgs(b *engine.Batch, calls ...queued) {
	if !b.KeepsArgs {
		return
	}
	if s.remote != nil {
		bufpool.Detach(s.remote.message)
		return
	}
	for _, q := range calls {
		for _, a := range q.args {
			if len(a) >= bufpool.Smallest {
				bufpool.Detach(a)
			}
		}
	}
}
