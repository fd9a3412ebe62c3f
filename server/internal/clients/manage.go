package clients

import (
	"bytes"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/internal/argv"
)

// The subcommands in this file act on other connections.

func (h Handler) clientList(c *engine.Call) {
	p := filterParser{registry: h.Registry, now: c.Now, listing: true}
	if err := p.parse(c.Args[2:]); err != nil {
		c.Out.Error(err)
		return
	}
	lines := h.list(&p.filter, h.Conn, h.IDBase(), c.Now)
	if !c.Scripted && h.Conn.CoversAllNodes(c.Cmd) {
		var err error
		c.Budget.Own.Blocked(func() { lines, err = h.mergeLists(lines, c.Args[2:]) })
		if err != nil {
			c.Out.Error(err)
			return
		}
	}
	if scope := h.Conn.Describe().User.Rules().Scope(); !scope.All {
		lines = h.linesIn(scope.Name, lines)
	}
	c.Out.Verbatim("txt", string(lines))
}

// linesIn returns the lines of CLIENT LIST whose users are in a namespace.
func (r *Registry) linesIn(space string, lines []byte) (kept []byte) {
	for line := range bytes.Lines(lines) {
		_, rest, _ := bytes.Cut(line, []byte(" user="))
		name, _, _ := bytes.Cut(rest, []byte(" "))
		if u := r.o.Users.Lookup(string(name)); u != nil && u.Rules().Namespace() == space {
			kept = append(kept, line...)
		}
	}
	return kept
}

// list returns a line for each matching connection of this node, with idBase added to its ID.
// caller is nil if it is on another node.
func (r *Registry) list(f *filter, caller Conn, idBase uint64, now int64) (lines []byte) {
	var d Description // escapes, so it is shared by all iterations
	for _, c := range r.o.Directory.All() {
		if d = c.Describe(); f.matches(&d) && !(c == caller && f.skipMe) {
			lines = append(d.appendLine(lines, idBase, now), '\n')
		}
	}
	return lines
}

// clientKill has two forms. The old form takes an address and can close the caller's connection.
// The new form takes filters and returns a count.
func (h Handler) clientKill(c *engine.Call) {
	args := c.Args[2:]
	byAddress := len(args) == 1
	if byAddress {
		args = [][]byte{[]byte("ADDR"), args[0]}
	}
	p := filterParser{registry: h.Registry, now: c.Now}
	p.skipMe = !byAddress
	if err := p.parse(args); err != nil {
		c.Out.Error(err)
		return
	}
	n := h.kill(&p.filter, h.Conn)
	if h.Conn.CoversAllNodes(c.Cmd) && (n == 0 || !byAddress) {
		killed, missing := h.killElsewhere(args)
		namesOne := len(args) == 2 && (argv.Is(args[0], "ID") || argv.Is(args[0], "ADDR"))
		if n += killed; len(missing) > 0 && (n == 0 || !namesOne) {
			c.Out.Error(errUnconfirmed(missing))
			return
		}
	}
	switch {
	case !byAddress:
		c.Out.Int(int64(n))
	case n == 0:
		c.Out.Error(errNoSuchClient)
	default:
		c.Out.OK()
	}
}

// kill closes the matching connections of this node and returns their number. They include the link
// to a master, which then reconnects. caller is nil if it is on another node.
func (r *Registry) kill(f *filter, caller Conn) (n int) {
	var d Description // escapes, so it is shared by all iterations
	for _, c := range r.o.Directory.All() {
		switch d = c.Describe(); {
		case !f.matches(&d), c == caller && f.skipMe:
			continue
		case c == caller:
			caller.CloseAfterReply()
		default:
			c.Kill()
		}
		n++
	}
	if r.o.Master.Break(func(remote, local string) bool {
		return f.matches(&Description{RemoteAddr: remote, LocalAddr: local, master: true})
	}) {
		n++
	}
	return n
}

func (h Handler) clientUnblock(c *engine.Call) {
	if len(c.Args) > 4 {
		c.Out.Error(admin.ErrSubcommand(c))
		return
	}
	var reason protocol.Error
	if len(c.Args) == 4 {
		switch {
		case argv.Is(c.Args[3], "ERROR"):
			reason = protocol.ErrUnblocked
		case !argv.Is(c.Args[3], "TIMEOUT"):
			c.Out.Error(errUnblockReason)
			return
		}
	}
	id, ok := protocol.ParseInt(c.Args[2])
	if !ok {
		c.Out.Error(protocol.ErrNotInteger)
		return
	}
	switch local := h.LocalID(uint64(id)); {
	case h.unblock(local, reason):
		c.Out.Int(1)
	case local >= idsPerNode && h.Conn.CoversAllNodes(c.Cmd):
		h.unblockElsewhere(c, uint64(id), reason != "")
	default:
		c.Out.Int(0)
	}
}

func (r *Registry) unblock(id uint64, reason protocol.Error) bool {
	c := r.o.Directory.ByID(id)
	return c != nil && c.Unblock(reason)
}
