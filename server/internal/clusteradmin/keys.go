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
	if len(args) > 0 {
		n, isInt := protocol.ParseInt(args[len(args)-1])
		if len(args) != 2 || !argv.Is(args[0], "HOT") || !isInt || n < 1 {
			c.Out.Error(protocol.ErrSyntax)
			return
		}
		q = activity.KeysQuery{Local: local, Hot: int(min(n, math.MaxInt32))}
	}
	replyJSON(c, h.reports.Keys(q, h.Conn.MayRun))
}
