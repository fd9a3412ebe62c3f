package command

import (
	"math"
	"strconv"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/store"
)

// Wait is what a blocking call asks for when there is nothing for it yet: to be
// run again, with the same arguments, when one of its keys may have something.
// The engine does so under the locks of the call that brought it, so a wait ends
// as the command itself would have, and in order of arrival.
type Wait struct {
	Keys [][]byte   // to be watched; slices of the arguments
	Kind store.Kind // a key is worth another look when it holds this
	Gone bool       // or when it went, or holds another kind
	Till int64      // ms since the epoch; 0: for ever

	// Again is when the call is to be run again unserved, for what it waits for ends
	// by then; 0: never. Each run says anew.
	Again int64

	// Args replace the call's arguments when it is run again, for what must be
	// decided now (XREAD's "$"); nil: they stay.
	Args [][]byte
}

// Block asks for a wait. False: the call may not wait, being inside of MULTI or a
// script; the handler replies that it found nothing.
func (c *Call) Block(w Wait) bool {
	if c.NoWait {
		return false
	}
	c.Wait = &w
	return true
}

// Timeout reads an argument that says how many seconds to wait: when the wait ends
// in ms since the epoch, 0 for never. Not ok: the error is replied.
func (c *Call) Timeout(arg []byte) (till int64, ok bool) {
	seconds, ok := parseSeconds(arg)
	if !ok {
		c.Out.Error(ErrTimeout)
		return 0, false
	}
	ms := math.Ceil(seconds * 1000)
	switch {
	case ms > math.MaxInt64 || ms > float64(math.MaxInt64-c.Now):
		c.Out.Error(ErrTimeoutRange)
	case ms < 0:
		c.Out.Error(ErrTimeoutNegative)
	case ms == 0:
		return 0, true
	default:
		return c.Now + int64(ms), true
	}
	return 0, false
}

// parseSeconds parses a timeout. Most are whole numbers, which need no arbitrary-precision arithmetic.
func parseSeconds(arg []byte) (seconds float64, ok bool) {
	if n, ok := ParseInt(arg); ok {
		return float64(n), true
	}
	x, ok := protocol.ParseLongDouble(arg)
	if !ok {
		return 0, false
	}
	return x.Float64(), true
}

// TimeoutMs is Timeout for an argument in whole milliseconds.
func (c *Call) TimeoutMs(arg []byte) (till int64, ok bool) {
	ms, ok := ParseInt(arg)
	switch {
	case !ok:
		c.Out.Error(ErrTimeoutInt)
	case ms < 0:
		c.Out.Error(ErrTimeoutNegative)
	case ms > math.MaxInt64-c.Now:
		c.Out.Error(ErrTimeoutRange)
	case ms == 0:
		return 0, true
	default:
		return c.Now + ms, true
	}
	return 0, false
}

// SpendTimeout takes ms off the timeout among the arguments of a blocking call, for another node
// to wait for the rest. A millisecond stays: the call has to be run once more to know that it
// finds nothing.
func (c *Command) SpendTimeout(args [][]byte, ms int64) {
	if i, seconds := c.timeoutArg(args); seconds {
		args[i] = lessSeconds(args[i], ms)
	} else if n, ok := ParseInt(args[i]); ok && n > 0 {
		args[i] = strconv.AppendInt(nil, max(n-ms, 1), 10)
	}
}

// Forever is the result of MaxWait for a call that waits without a timeout. A time can be added to it without overflow.
const Forever = 1 << 61

// MaxWait returns how many milliseconds a call of a blocking command may wait. It returns 0 if the call does not ask
// to wait, or if its timeout is invalid.
func (c *Command) MaxWait(args [][]byte) int64 {
	i, seconds := c.timeoutArg(args)
	n, ok := ParseInt(args[i])
	ms := float64(n)
	if seconds && ok {
		ms *= 1000
	} else if seconds {
		fraction, valid := protocol.ParseLongDouble(args[i])
		if ok = valid; ok {
			ms = math.Ceil(fraction.Float64() * 1000)
		}
	}
	switch {
	case !ok || ms < 0 || ms > math.MaxInt64:
		return 0
	case ms == 0:
		return Forever
	}
	return int64(min(ms, Forever))
}

// timeoutArg returns the index of a blocking call's timeout, and whether its unit is seconds instead of milliseconds.
// Without a timeout it returns 0, the index of the command's name, which is never a number.
func (c *Command) timeoutArg(args [][]byte) (index int, seconds bool) {
	switch first, last := c.args[0].Name, c.args[len(c.args)-1].Name; "timeout" {
	case first:
		return 1, true
	case last:
		return len(args) - 1, true
	}
	for i := c.OneKey() + 1; i < len(args)-1 && !equalFold(args[i], "STREAMS"); i++ {
		if equalFold(args[i], "GROUP") {
			i += 2
		} else if equalFold(args[i], "BLOCK") || equalFold(args[i], "WAIT") {
			index = i + 1
		}
	}
	return index, false
}

func lessSeconds(arg []byte, ms int64) []byte {
	seconds, ok := protocol.ParseLongDouble(arg)
	if !ok || seconds.Float64() <= 0 {
		return arg
	}
	return strconv.AppendFloat(nil, max(seconds.Float64()-float64(ms)/1000, 0.001), 'f', 3, 64)
}
