package clusteradmin

import (
	"math"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/argv"
)

func (h Handler) nodeKeys(c *engine.Call) {
	args, local := c.Args[2:], false
	if len(args) > 0 && argv.Is(args[0], "LOCAL") {
		args, local = args[1:], true
	}
	q := activity.AllKeys(local)
	if len(args) == 1 && argv.Is(args[0], "DATABASES") {
		q = activity.KeysQuery{Local: local, Databases: true}
	} else if len(args) > 0 {
		n, isInt := protocol.ParseInt(args[len(args)-1])
		if len(args) != 2 || !argv.Is(args[0], "HOT") || !isInt || n < 1 {
			c.Out.Error(protocol.ErrSyntax)
			return
		}
		q = activity.KeysQuery{Local: local, Hot: int(min(n, math.MaxInt32))}
	}
	replyJSON(c, h.reports.Keys(q, h.Conn.MayRun))
}

func (h Handler) nodeCensus(c *engine.Call) {
	if !h.Conn.MayRun("HOTKEYS") { // the counts would reveal key names
		c.Out.Error(errMayNotCount)
		return
	}

	classes := h.reports.Classify(c.Args[2:])
	if classes == nil {
		c.Out.Error(errCannotCount)
		return
	}
	replyJSON(c, classes)
}

func (h Handler) nodeExplain(c *engine.Call) {
	db := int64(0)
	if options := c.Args[3:]; len(options) > 0 {
		var isInt bool
		if db, isInt = protocol.ParseInt(options[len(options)-1]); len(options) != 2 || !argv.Is(options[0], "DB") || !isInt {
			c.Out.Error(protocol.ErrSyntax)
			return
		}
	}
	switch x, err := h.reports.Explain(int(min(max(db, -1), math.MaxInt32)), c.Args[2], h.Conn.MayRun); {
	case err != nil:
		c.Out.Error(protocol.ErrDBIndex)
	case len(x.Withheld) > 0:
		c.Out.Error(errMayNotExplain)
	default:
		replyJSON(c, x)
	}
}
