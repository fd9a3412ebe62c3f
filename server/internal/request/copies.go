package request

import (
	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/reserve"
)

// Copies lists the pooled buffers that hold the large arguments of a worker's call or of a transaction.
type Copies [][]byte

// borrowsArgs reports whether a command is known to keep no argument after it has run.
func borrowsArgs(cmd *command.Command) bool {
	return cmd.Run != nil && cmd.HasKeys() && !cmd.Is(command.Blocking) || RunsScript(cmd)
}

// Add copies the arguments of a command, and uses pooled buffers if the command only borrows them. c may be nil.
func (c *Copies) Add(cmd *command.Command, args [][]byte) [][]byte {
	if !borrowsArgs(cmd) || Size(args) > reserve.Slack {
		return CopyArgs(args)
	}
	return copyArgsTo(c, args)
}

// CopyArgs copies arguments to the Go heap, because the input buffer is reused while a session is suspended.
func CopyArgs(args [][]byte) [][]byte { return copyArgsTo(nil, args) }

// copyArgsTo is like CopyArgs, but puts large arguments into pooled buffers unless copies is nil.
func copyArgsTo(copies *Copies, args [][]byte) [][]byte {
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

// Retain adds the pooled buffer that contains an argument, if there is one.
func (c *Copies) Retain(arg []byte) {
	bufpool.Retain(arg)
	*c = append(*c, arg)
}

// Release returns the buffers to the pool. The arguments must not be used afterwards.
func (c *Copies) Release() {
	for _, b := range *c {
		bufpool.Release(b)
	}
	*c = nil
}

// Detach leaves the buffers to the garbage collector, so that the arguments stay valid.
func (c *Copies) Detach() {
	for _, b := range *c {
		bufpool.Detach(b)
	}
	*c = nil
}
