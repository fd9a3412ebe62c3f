package clients

import (
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/argv"
)

func (h Handler) clientTracking(c *engine.Call) {
	t, err := h.o.Tracking.Parse(c.Args[3:])
	if err == nil {
		switch mode := c.Args[2]; {
		case argv.Is(mode, "ON"):
			err = h.Conn.Track(t)
		case argv.Is(mode, "OFF"):
			h.Conn.Untrack()
		default:
			err = protocol.ErrSyntax
		}
	}
	switch {
	case err != nil:
		c.Out.Error(err)
	case h.Conn.InExec() || h.Conn.Tracker() == nil || h.o.Notifier.Settled():
		c.Out.OK()
	default:
		h.Conn.Defer(c, func(out *protocol.Writer) {
			h.o.Notifier.Await()
			out.OK()
		})
	}
}

func (h Handler) clientCaching(c *engine.Call) {
	if err := h.Conn.Tracker().Say(c.Args[2]); err != nil {
		c.Out.Error(err)
		return
	}
	c.Out.OK()
}

func (h Handler) clientGetRedir(c *engine.Call) { c.Out.Int(h.Conn.Tracker().Redirect()) }

func (h Handler) clientTrackingInfo(c *engine.Call) {
	t := h.Conn.Tracker()
	flags, prefixes := t.Flags(), t.Prefixes()
	c.Out.Map(3)
	c.Out.BulkString("flags")
	c.Out.Set(len(flags))
	for _, f := range flags {
		c.Out.BulkString(f)
	}
	c.Out.BulkString("redirect")
	c.Out.Int(t.Redirect())
	c.Out.BulkString("prefixes")
	c.Out.Array(len(prefixes))
	for _, p := range prefixes {
		c.Out.BulkString(p)
	}
}
