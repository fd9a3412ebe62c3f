package engine

import "github.com/cachedserver/cached/server/command"

// Forecast adds the growth of a write to f, without running the write. It locks the call's
// stripes. first reports that no command precedes the call in its batch.
func (e *Engine) Forecast(f *command.Forecast, c *Call, first bool) {
	if c.Cmd.Growth == nil {
		return
	}
	mark := c.Out.Mark()
	defer c.Out.Truncate(mark) // after a panic, the write itself replies with the error
	defer e.settle(c, mark)
	if lock(c) {
		defer c.DB.Unlock()
	}
	c.DB.Begin(c.Now, false)
	f.Add(&c.Call, first)
}
