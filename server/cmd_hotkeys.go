package server

import (
	"math"
	"strconv"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/argv"
)

// hotKeysDefault is how many keys HOTKEYS tells of.
const hotKeysDefault = 16

// hotKeys is HOTKEYS in three dialects, which do not clash but for GET: ours shows at once which keys are used most,
// that of Valkey has GET for it, and that of Redis begins and ends sessions. GET answers for a session if there was
// one.
func (s *session) hotKeys(c *engine.Call) {
	args := c.Args[1:]
	if len(args) == 0 {
		s.topKeys(c, hotKeysDefault)
		return
	}
	switch word, alone := args[0], len(args) == 1; {
	case argv.Is(word, "COUNT") && len(args) > 1:
		s.countHotKeys(c)
	case argv.Is(word, "START"):
		s.startHotSession(c, args[1:])
	case argv.Is(word, "STOP") && alone:
		if h := s.srv.hotSession.Load(); h.Active(c.Now) {
			h.Stop(c.Now)
			c.Out.OK()
			return
		}
		c.Out.Null()
	case argv.Is(word, "GET") && alone:
		if h := s.srv.hotSession.Load(); h != nil {
			s.replyHotSession(c, h)
			return
		}
		s.mostUsed(c)
	case argv.Is(word, "RESET") && alone:
		if s.srv.hotSession.Load().Active(c.Now) {
			c.Out.Error(errHotRuns)
			return
		}
		s.srv.hotSession.Store(nil)
		s.srv.hot.Reset()
		c.Out.OK()
	default:
		c.Out.Error(protocol.ErrSyntax)
	}
}

// countHotKeys is HOTKEYS COUNT, of which the last one counts, and RESET may follow.
func (s *session) countHotKeys(c *engine.Call) {
	n := hotKeysDefault
	for args := c.Args[1:]; len(args) > 0; {
		count, isInt := int64(0), false
		if len(args) > 1 {
			count, isInt = protocol.ParseInt(args[1])
		}
		switch {
		case argv.Is(args[0], "RESET") && len(args) == 1:
			s.srv.hot.Reset()
			c.Out.OK()
			return
		case argv.Is(args[0], "COUNT") && isInt && count > 0:
			n, args = int(min(count, 512)), args[2:]
		default:
			c.Out.Error(protocol.ErrSyntax)
			return
		}
	}
	s.topKeys(c, n)
}

// topKeys tells of the keys used most: name, uses a second, by how much that may be too
// high, share of all uses and share of writes, both in percent.
func (s *session) topKeys(c *engine.Call, n int) {
	top := s.srv.hot.Top(n, c.Now)
	c.Out.Array(len(top))
	for _, k := range top {
		c.Out.Array(5)
		c.Out.BulkString(k.Name)
		for _, f := range []float64{k.PerSec, k.Error, 100 * k.Share, 100 * k.Writes} {
			c.Out.BulkString(strconv.FormatFloat(f, 'f', 1, 64))
		}
	}
}

// mostUsed tells of them as Valkey does.
func (s *session) mostUsed(c *engine.Call) {
	top := s.srv.hot.Top(hotKeysDefault, c.Now)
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
