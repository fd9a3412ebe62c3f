package engine

import "github.com/cachedserver/cached/server/command"

// RunIfNoOp runs a write that is certain to change nothing, and reports whether it did. Otherwise the
// call has no effect and no reply. See command.NoOp.
func (e *Engine) RunIfNoOp(c *Call) (ran bool) {
	defer e.settle(c, c.Out.Mark())
	if !lock(c) {
		return false
	}
	defer c.DB.Unlock()
	keys := c.Keys
	if i := c.Cmd.OneKey(); i != 0 {
		keys = c.Args[i : i+1]
	}
	// The condition and the handler must use the same time, or a key could expire between them.
	c.Now = e.ks.Current(c.Now)
	c.DB.Begin(c.Now, c.NoTouch && !c.Cmd.Is(command.Touches))
	if !c.IsNoOp(keys) {
		return false
	}
	c.Changes, c.Wait, c.Events, c.Wanted = 0, nil, c.Events[:0], e.wanted()
	c.Kept, c.Instead, c.Behind = false, nil, nil
	c.ListChanges(nil)
	c.Cmd.Run(&c.Call)
	if len(c.Events) > 0 {
		e.tell(c, nil)
	}
	return true
}
