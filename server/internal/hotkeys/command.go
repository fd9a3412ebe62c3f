package hotkeys

import (
	"math"
	"strconv"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/internal/argv"
)

// Commands returns the row of HOTKEYS.
func Commands() []admin.Command[*Tracker] {
	return []admin.Command[*Tracker]{
		{Command: command.Command{
			Name: "HOTKEYS", Group: "read-through", Since: "7.2.0", Complexity: "O(1)",
			Syntax: "[COUNT count | RESET | GET | STOP | START METRICS metrics [CPU] [NET] [COUNT count] [DURATION seconds] [SAMPLE ratio]" +
				" [SLOTS numslots slot [slot ...]]]",
			Summary: "Reports the keys with the most accesses, CPU time or network traffic.",
			Notes: []string{
				"HOTKEYS START begins measuring the load on each key. HOTKEYS GET then returns the results in the format of Redis 8.6.",
				"You can also call HOTKEYS GET without calling HOTKEYS START first. HOTKEYS GET then lists the most frequently accessed keys, as Valkey 9.2 does.",
				"HOTKEYS START slows the server down. During the measurement, every command takes a global lock, even with the `SAMPLE` option.",
			},
			Flags: admin.Flags, Tips: []string{admin.TipVaries},
		}, Run: (*Tracker).run},
	}
}

// defaultCount is the number of keys that HOTKEYS reports without COUNT.
const defaultCount = 16

// run implements three dialects of HOTKEYS. Ours and Valkey's report the sampled keys, and Redis's
// starts and stops sessions. Only GET is ambiguous: it reports the session if there is one.
func (t *Tracker) run(c *engine.Call) {
	args := c.Args[1:]
	if len(args) == 0 {
		t.replyTop(c, defaultCount)
		return
	}
	switch word, alone := args[0], len(args) == 1; {
	case argv.Is(word, "COUNT") && len(args) > 1:
		t.count(c)
	case argv.Is(word, "START"):
		t.start(c, args[1:])
	case argv.Is(word, "STOP") && alone:
		if h := t.session.Load(); h.Active(c.Now) {
			h.Stop(c.Now)
			c.Out.OK()
			return
		}
		c.Out.Null()
	case argv.Is(word, "GET") && alone:
		if h := t.session.Load(); h != nil {
			t.replySession(c, h)
			return
		}
		t.replyValkey(c)
	case argv.Is(word, "RESET") && alone:
		if t.session.Load().Active(c.Now) {
			c.Out.Error(errRunning)
			return
		}
		t.session.Store(nil)
		t.sampled.Reset()
		c.Out.OK()
	default:
		c.Out.Error(protocol.ErrSyntax)
	}
}

// count implements HOTKEYS COUNT. The last COUNT applies, and RESET may follow it.
func (t *Tracker) count(c *engine.Call) {
	n := defaultCount
	for args := c.Args[1:]; len(args) > 0; {
		count, isInt := int64(0), false
		if len(args) > 1 {
			count, isInt = protocol.ParseInt(args[1])
		}
		switch {
		case argv.Is(args[0], "RESET") && len(args) == 1:
			t.sampled.Reset()
			c.Out.OK()
			return
		case argv.Is(args[0], "COUNT") && isInt && count > 0:
			n, args = int(min(count, 512)), args[2:]
		default:
			c.Out.Error(protocol.ErrSyntax)
			return
		}
	}
	t.replyTop(c, n)
}

// replyTop replies with the n most accessed keys. Each has its name, accesses per second, the largest
// possible overestimate of that rate, its percentage of all accesses, and its percentage of writes.
func (t *Tracker) replyTop(c *engine.Call, n int) {
	top := t.sampled.Top(n, c.Now)
	c.Out.Array(len(top))
	for _, k := range top {
		c.Out.Array(5)
		c.Out.BulkString(k.Name)
		for _, f := range []float64{k.PerSec, k.Error, 100 * k.Share, 100 * k.Writes} {
			c.Out.BulkString(strconv.FormatFloat(f, 'f', 1, 64))
		}
	}
}

// replyValkey replies with the most accessed keys in Valkey's format.
func (t *Tracker) replyValkey(c *engine.Call) {
	top := t.sampled.Top(defaultCount, c.Now)
	c.Out.Array(len(top))
	for _, k := range top {
		c.Out.Map(3)
		c.Out.BulkString("key")
		c.Out.BulkString(k.Name)
		c.Out.BulkString("db")
		c.Out.Int(int64(k.DB))
		c.Out.BulkString("qps")
		c.Out.Int(int64(math.Round(k.PerSec)))
	}
}
