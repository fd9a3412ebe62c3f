package clients

import (
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/argv"
)

// The subcommands in this file read or change the calling connection.

func (h Handler) clientID(c *engine.Call) { c.Out.Uint(h.PublicID(h.Conn.ID())) }

func (h Handler) clientInfo(c *engine.Call) {
	h.Conn.SetLastCommand(c.Cmd)
	c.Out.Verbatim("txt", string(append(h.AppendLine(nil, h.Conn, c.Now), '\n')))
}

func (h Handler) clientGetName(c *engine.Call) {
	if name := h.Conn.Name(); name != "" {
		c.Out.BulkString(name)
		return
	}
	c.Out.Null()
}

func (h Handler) clientSetName(c *engine.Call) {
	name := c.Args[2]
	if !ValidName(name) {
		c.Out.Error(ErrInvalidName)
		return
	}
	h.Conn.SetName(string(name))
	c.Out.OK()
}

func (h Handler) clientSetInfo(c *engine.Call) {
	attr, value := c.Args[2], c.Args[3]
	isName := argv.Is(attr, "LIB-NAME")
	if !isName && !argv.Is(attr, "LIB-VER") {
		c.Out.Error(errInfoOption(attr))
		return
	}
	if !ValidName(value) {
		c.Out.Error(errInfoPlain(attr))
		return
	}
	if isName {
		h.Conn.SetLibName(string(value))
	} else {
		h.Conn.SetLibVersion(string(value))
	}
	c.Out.OK()
}

// onOff parses a subcommand's only argument. If it is neither ON nor OFF, onOff replies with an error.
func onOff(c *engine.Call) (on, ok bool) {
	switch arg := c.Args[2]; {
	case argv.Is(arg, "ON"):
		return true, true
	case argv.Is(arg, "OFF"):
		return false, true
	}
	c.Out.Error(protocol.ErrSyntax)
	return false, false
}

func (h Handler) clientNoEvict(c *engine.Call) {
	if on, ok := onOff(c); ok {
		h.Conn.Settings().set(noEvict, on)
		c.Out.OK()
	}
}

func (h Handler) clientNoTouch(c *engine.Call) {
	if on, ok := onOff(c); ok {
		h.Conn.Settings().set(noTouch, on)
		c.NoTouch = on
		c.Out.OK()
	}
}

func (h Handler) clientReply(c *engine.Call) {
	settings := h.Conn.Settings()
	switch mode := c.Args[2]; {
	case argv.Is(mode, "ON"):
		settings.set(replyOff|replySkip|replySkipNext, false)
		c.Out.OK()
	case argv.Is(mode, "OFF"):
		settings.set(replyOff, true)
	case argv.Is(mode, "SKIP"):
		settings.set(replySkipNext, !settings.has(replyOff))
	default:
		c.Out.Error(protocol.ErrSyntax)
	}
}

// maxReadAge is the largest bound of CLIENT CONSISTENCY BOUNDED: one day, in ms.
const maxReadAge = 24 * 60 * 60 * 1000

// clientConsistency sets how stale the connection's reads may be. It has no effect on a standalone node.
func (h Handler) clientConsistency(c *engine.Call) {
	age, bounded := command.Newest, false
	switch level := c.Args[2]; {
	case argv.Is(level, "LINEARIZABLE"):
	case argv.Is(level, "LEASE"):
		age = command.ByLease
	case argv.Is(level, "LOCAL"):
		age = command.AnyAge
	case argv.Is(level, "BOUNDED"):
		bounded = true
	default:
		c.Out.Error(errConsistency)
		return
	}
	if bounded != (len(c.Args) == 4) {
		c.Out.Error(errConsistency)
		return
	}
	if bounded {
		n, ok := protocol.ParseInt(c.Args[3])
		if !ok || n < 1 || n > maxReadAge {
			c.Out.Error(errBound)
			return
		}
		age = command.Age(n)
	}
	h.Conn.SetReadAge(c, age)
	c.Out.OK()
}
