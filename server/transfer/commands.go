package transfer

import (
	"strconv"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
)

// The commands of a transfer. No client can call them.
const (
	pieceName   = "~PIECE"
	changesName = "~CHANGES"
	releaseName = "~RELEASE"
	stageName   = "~STAGE"
	unstageName = "~UNSTAGE"
	promoteName = "~PROMOTE"
)

// Lifetime is how long, in ms, a capture or a stage remains after its last use.
const Lifetime = 15_000

// promoteMargin is the life, in ms, that a stage must have left when it is promoted. A replica must not let the stage
// expire before it applies the promotion, whose entry may have a later time than the call.
const promoteMargin = 5_000

// Commands returns the rows that every node needs in its table of internal commands.
func Commands() []command.Command {
	row := func(name, syntax string, flags command.Flags, run func(*command.Call)) command.Command {
		use := command.RO
		if flags&command.Write != 0 {
			use = command.OW | command.Update
		}
		keys := []command.KeySpec{{Flags: use, Index: 1, Step: 1}}
		return command.Command{Name: name, Group: "generic", Syntax: syntax, Flags: flags, Keys: keys, Run: run}
	}
	observed := func(c command.Command, as func(*command.Call) ([][]byte, bool)) command.Command {
		c.Observed = as
		return c
	}
	return []command.Command{
		row(pieceName, "key name cursor size", command.Read, piece),
		row(changesName, "key name limit", command.Read, changes),
		row(releaseName, "key name", command.Read, release),
		observed(row(stageName, "name first piece", command.Write|command.DenyOOM|command.Unmarked, stage), invisible),
		observed(row(unstageName, "name", command.Write|command.Unmarked, unstage), invisible),
		observed(row(promoteName, "key name changes [class event ...]", command.Write, promote), asRestore),
	}
}

func number(arg []byte) int {
	n, _ := protocol.ParseInt(arg)
	return int(n)
}

func word(n int) []byte { return strconv.AppendInt(nil, int64(n), 10) }

// piece replies with the next cursor and a piece of a key's value. The cursor 0 captures the value.
func piece(c *command.Call) {
	key, name, cursor := c.Args[1], c.Args[2], number(c.Args[3])
	if cursor == 0 {
		c.DB.Capture(key, name, c.Now+Lifetime)
	}
	b, next, ok := c.DB.CapturedPiece(key, name, cursor, number(c.Args[4]), c.Now+Lifetime)
	if !ok {
		c.Out.Error(errLost)
		return
	}
	c.Out.Array(2)
	c.Out.Int(int64(next))
	c.Out.Bulk(b)
}

// changes replies with the difference between a key and its capture.
func changes(c *command.Call) {
	b, ok := c.DB.CapturedChanges(c.Args[1], c.Args[2], number(c.Args[3]))
	if !ok {
		c.Out.Error(errLost)
		return
	}
	c.Out.Bulk(b)
}

func release(c *command.Call) {
	c.DB.ReleaseCapture(c.Args[2])
	c.Out.OK()
}

func stage(c *command.Call) {
	c.Changes = 1
	if !c.DB.Stage(c.Args[1], c.Args[3], number(c.Args[2]) != 0, c.Now+Lifetime) {
		c.Out.Error(errLost)
		return
	}
	c.Out.OK()
}

func unstage(c *command.Call) {
	if c.DB.DropStage(c.Args[1]) {
		c.Changes = 1
	}
	c.Out.OK()
}

// promote makes a stage the value of a key, and sends the events of the client's command.
func promote(c *command.Call) {
	key := c.Args[1]
	if !c.DB.Promote(c.Args[2], key, c.Args[3], c.Now+promoteMargin) {
		c.Out.Error(errLost)
		return
	}
	for i := 4; i+1 < len(c.Args); i += 2 {
		c.Notify(command.NotifyClass(number(c.Args[i])), string(c.Args[i+1]), key)
	}
	c.Out.OK()
}

func invisible(*command.Call) (change [][]byte, ok bool) { return nil, true }

// maxObserved is the largest promoted value that a change feed receives as one command.
const maxObserved = 64 << 20

// asRestore returns a command that gives the promoted key its value, because a feed does not have the stage.
func asRestore(c *command.Call) (change [][]byte, ok bool) {
	key := c.Args[1]
	if v, found := c.DB.Peek(key); found && v.Size() > maxObserved {
		return nil, false
	}
	if payload, leased := c.DB.FindLeased(key, false); leased {
		return [][]byte{[]byte("LEASERESTORE"), key, payload}, true
	}
	return c.RestoreOf(key), true
}
