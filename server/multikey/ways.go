package multikey

import (
	"bytes"
	"slices"
	"strconv"
	"strings"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/store"
)

// Handles tells whether a command can run whose keys lie in several partitions.
func Handles(cmd *command.Command) bool { return wayOf(cmd) != nil }

// wayOf is how a command runs whose keys lie in several partitions; nil: not at all. What its row
// says of its keys decides, so that a new command has its way without more.
func wayOf(cmd *command.Command) func(*call) {
	keys := cmd.Keys
	switch {
	case len(keys) == 0 || cmd.Run == nil || cmd.OneKey() != 0 || cmd.Is(command.AllKeys):
		return nil
	case slices.Contains(cmd.Tips, "request_policy:multi_shard"):
		if len(cmd.Tips) > 1 || cmd.Is(command.Read) {
			return nil // MGET, DEL: the log takes them apart, which need not be at one instant
		}
		return (*call).joinElements
	case cmd.Name == "JSON.MGET":
		return (*call).joinElements
	case cmd.Name == "JSON.MSET":
		return (*call).setDocuments
	case ofStreams(cmd):
		return (*call).readStreams
	case TakesFromFirst(cmd):
		return (*call).firstThatHas
	case len(keys) == 1 && keys[0].Flags&command.OW != 0:
		return (*call).allOrNone
	case len(keys) == 2 && keys[1].Flags == command.RW|command.Insert:
		return (*call).moveElement
	case len(keys) == 2 && keys[1].Flags&command.OW != 0 && keys[1].Index == 2:
		return (*call).moveValue
	}
	return (*call).runOnCopies
}

// TakesFromFirst reports whether a command is a pop that ignores the keys after the first one that has an element.
func TakesFromFirst(cmd *command.Command) bool {
	return len(cmd.Keys) == 1 && cmd.Keys[0].Flags == command.RW|command.Access|command.Delete
}

// ofStreams tells whether the keys stand behind STREAMS, and as many IDs behind them.
func ofStreams(cmd *command.Command) bool { return len(cmd.Keys) == 1 && cmd.Keys[0].Limit > 1 }

// joinElements runs the call in each partition for its keys. The reply has an element a key: MLEASE, JSON.MGET.
func (c *call) joinElements() {
	all := make([][]byte, len(c.refs))
	for _, keys := range c.groups() {
		reply := c.step(c.db.Index(), c.part(keys)...)
		if failed(reply) {
			c.reply(reply)
			return
		}
		for i, e := range protocol.Elements(reply) {
			all[keys[i]] = e
		}
	}
	c.Out.Array(len(all))
	for _, e := range all {
		c.Out.Raw(e)
	}
}

// intOf is a number that was replied.
func intOf(reply []byte) int64 {
	n, _ := strconv.ParseInt(string(bytes.TrimRight(reply[1:], "\r\n")), 10, 64)
	return n
}

// firstThatHas runs the call for one key after the other until one has something to give: LMPOP,
// ZMPOP, and the pops that wait elsewhere.
func (c *call) firstThatHas() {
	nothing, _ := c.native(c.Args) // there are no keys: it says whether the arguments are right
	if failed(nothing) {
		c.reply(nothing)
		return
	}
	for _, keys := range c.neighbours() {
		if reply := c.step(c.db.Index(), c.part(keys)...); !empty(reply) {
			c.Changes++
			c.reply(reply)
			return
		}
	}
	c.reply(nothing)
}

// allOrNone writes all keys if the command finds that it may write any: MSETNX, MSETEX.
func (c *call) allOrNone() {
	if err := c.standIns(c.db.Index(), c.keys()); err != nil {
		c.reply(err)
		return
	}
	reply, events := c.native(c.Args)
	if len(events) > 0 {
		c.Changes += len(c.refs)
		for _, keys := range c.groups() {
			if r := c.step(c.db.Index(), c.part(keys)...); failed(r) {
				reply = r
				break
			}
		}
	}
	c.reply(reply)
}

// moveElement takes an element from one key and gives it to the other: SMOVE, LMOVE, RPOPLPUSH and
// those of them that wait elsewhere. Events of lists and sets have the names of the commands that
// do the same to one key, so those on stand-ins tell which to run.
func (c *call) moveElement() {
	if c.moveBetweenLists() {
		return
	}
	home := c.db.Index()
	if err := c.standIns(home, c.keys()); err != nil {
		c.reply(err)
		return
	}
	inSet, args := c.Cmd.Group == store.Set.String(), c.Args
	element := args[c.refs[1].Pos+1:]
	if inSet {
		args = append(append([][]byte(nil), args[:len(args)-len(element)]...), []byte(firstHas))
	}
	reply, events := c.native(args)
	if len(events) == 0 {
		c.reply(reply)
		return
	}
	src, dst := c.Args[c.refs[0].Pos], c.Args[c.refs[1].Pos]
	take := [][]byte{commandOf(events, src), src}
	if inSet {
		take = append(take, element[0])
	}
	taken := c.step(home, take...)
	if failed(taken) || empty(taken) || inSet && intOf(taken) == 0 {
		c.reply(taken)
		return
	}
	if !inSet {
		element, reply = [][]byte{bulkOf(taken)}, taken
	}
	c.Changes += 2
	if given := c.step(home, commandOf(events, dst), dst, element[0]); failed(given) {
		reply = given
	}
	c.reply(reply)
}

// commandOf is the command that does what the first event of a key says.
func commandOf(events []command.Event, key []byte) []byte {
	i := slices.IndexFunc(events, func(ev command.Event) bool {
		return bytes.Equal(ev.Key, key) && ev.Class&(command.NotifyList|command.NotifySet) != 0
	})
	return []byte(strings.ToUpper(events[i].Name))
}

// moveValue gives a value to another key: RENAME, RENAMENX, COPY. Whether it may is known before
// the value is read.
func (c *call) moveValue() {
	home := c.db.Index()
	size, err := c.standInForSource(home)
	if err != nil {
		c.reply(err)
		return
	}
	src := c.keys()[:1]
	if v, there := c.db.Peek(src[0]); there {
		c.movedKind = v.Kind()
	} else if c.refs[0].Flags&command.RO != 0 {
		left := c.limit
		c.copyValues(home, src, tellMisses, &left)
	}
	reply, events := c.native(c.Args)
	if len(events) == 0 {
		c.reply(reply)
		return
	}
	to := events[len(events)-1].DB
	c.clear()
	if size >= min(largeCopy, c.limit/2) && c.moveStaged(home, to, size) {
		return
	}
	c.moves = true
	if c.movedSize = c.largeSize(home, src); c.movedSize > 0 || size >= checkedMove {
		if reply := c.declinedMove(home, to); reply != nil {
			c.reply(reply)
			return
		}
	}
	c.runOnCopiesIn(to)
}

// readStreams reads one stream after the other and joins the replies: XREAD, XREADGROUP.
func (c *call) readStreams() {
	if err := c.checkStreams(); err != nil {
		c.reply(err)
		return
	}
	n, all := 0, []byte(nil)
	for _, keys := range c.neighbours() {
		reply := c.step(c.db.Index(), c.part(keys)...)
		if failed(reply) {
			c.reply(reply)
			return
		}
		if !empty(reply) {
			head, rest, _ := bytes.Cut(reply, []byte("\n"))
			all, n = append(all, rest...), n+int(intOf(head))
		}
	}
	switch {
	case n == 0:
		c.Out.NullArray()
	case c.Out.Proto() >= 3:
		c.Out.Map(n)
	default:
		c.Out.Array(n)
	}
	c.Out.Raw(all)
}

// checkStreams finds what the command would refuse before it reads any stream, on empty streams
// with the same groups; nil: nothing.
func (c *call) checkStreams() (err []byte) {
	home := c.db.Index()
	for _, ref := range c.refs {
		key := c.Args[ref.Pos]
		kinds, err := c.kinds(home, [][]byte{key})
		switch {
		case err != nil:
			return err
		case kinds[0] != store.Stream.String():
			c.standIn(home, key, kinds[0])
			continue
		}
		group := "-"
		if c.Cmd.Is(command.Write) {
			group = string(c.group())
			if failed(c.step(home, []byte("XPENDING"), key, []byte(group))) {
				c.standIn(home, key, kinds[0])
				continue
			}
		}
		c.placed = append(c.placed, placed{home, key})
		c.make("XGROUP", "CREATE", string(key), group, "0", "MKSTREAM")
	}
	if reply, _ := c.native(c.Args); failed(reply) {
		return reply
	}
	return nil
}

// group is the argument behind GROUP.
func (c *call) group() []byte {
	for i, a := range c.Args[:len(c.Args)-1] {
		if strings.EqualFold(string(a), "GROUP") {
			return c.Args[i+1]
		}
	}
	return nil
}
