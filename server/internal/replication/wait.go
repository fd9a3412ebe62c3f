package replication

import (
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
)

// WaitCommands returns WAIT and WAITAOF.
func WaitCommands() []admin.Command[Handler] {
	return []admin.Command[Handler]{
		{Command: command.Command{
			Name: "WAIT", Group: "connection", Since: "3.0.0", Complexity: "O(1)",
			Syntax:  "numreplicas timeout",
			Summary: "Waits until replicas have received this connection's writes.",
			Tips:    []string{admin.TipAllShards, admin.TipMin},
		}, Run: Handler.wait},
		{Command: command.Command{
			Name: "WAITAOF", Group: "connection", Since: "7.2.0", Complexity: "O(1)",
			Syntax:  "numlocal numreplicas timeout",
			Summary: "Waits until this connection's writes are on disk.",
			Flags:   command.Unbounded, Tips: []string{admin.TipAllShards, admin.TipMin},
		}, Run: Handler.waitAOF},
	}
}

func (h Handler) wait(c *engine.Call) {
	n, err := parseWaitArgs(c.Args[1:])
	switch {
	case err != nil:
		c.Out.Error(err)
	case h.Follower.Active():
		c.Out.Error(errWaitOnReplica)
	default:
		h.Follower.mode.wait(h, c, n)
	}
}

func (h Handler) waitAOF(c *engine.Call) {
	local, err := parseWaitArgs(c.Args[1:])
	switch {
	case err != nil:
		c.Out.Error(err)
	case local > 1:
		c.Out.Error(admin.ErrRange(0, 1))
	case c.Scripted: // a script never waits
		c.Out.Array(2)
		c.Out.Int(0)
		c.Out.Int(0)
	case local > 0 && !h.Follower.o.Disk.Flush():
		c.Out.Error(errNoAOF)
	case local > 0:
		c.Out.Array(2)
		c.Out.Int(1)
		c.Out.Int(0)
	default:
		c.Out.Array(2)
		c.Out.Int(0)
		c.Out.Int(0)
	}
}

// parseWaitArgs checks one or more counts followed by a timeout, and returns the first count.
func parseWaitArgs(args [][]byte) (first int64, err error) {
	for i, a := range args {
		n, ok := protocol.ParseInt(a)
		timeout := i == len(args)-1
		switch {
		case !ok && timeout:
			return 0, admin.ErrTimeout
		case !ok:
			return 0, protocol.ErrNotInteger
		case n < 0 && timeout:
			return 0, admin.ErrNegativeTimeout
		case n < 0 && len(args) == 3:
			return 0, protocol.ErrNotPositive
		}
		if i == 0 {
			first = n
		}
	}
	return first, nil
}
