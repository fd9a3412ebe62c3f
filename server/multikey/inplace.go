package multikey

import (
	"cmp"
	"slices"
	"strconv"
	"sync"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
)

// If one node leads all partitions of a command such as SUNIONSTORE, a single ~STORE step runs the command
// on the stored sources. The destination logs the result, because its replicas may not store the sources.

// storeInPlace runs the call as a ~STORE step, and reports whether it did. The result is copied to the
// log, so the sources that determine its size must not exceed limit.
func (c *call) storeInPlace(sources [][]byte, limit int64) bool {
	var targets [][]byte
	for _, r := range c.refs {
		if r.Flags&command.RO == 0 {
			targets = append(targets, c.Args[r.Pos])
		}
	}
	if c.moves || !c.Cmd.Is(command.Write) || len(targets) != 1 || len(sources) == 0 || c.Cmd.Apart != nil && c.Cmd.Apart(c.Args) != nil {
		return false
	}
	run := func(limit int64) []byte {
		head := [][]byte{[]byte(storeName), targets[0], strconv.AppendInt(nil, limit, 10), strconv.AppendInt(nil, int64(len(sources)), 10)}
		return c.step(c.db.Index(), slices.Concat(head, sources, c.Args)...)
	}
	withheld := c.withheld(limit)
	reply := run(limit - withheld)
	if withheld > 0 && isTooLong(reply) {
		db := c.db.Index()
		if c.selects() && c.copySelection(db, sources[0]) {
			return false
		}
		c.prepareCopy(db, boundingSources(c.Cmd, sources, func(key []byte) int64 { return c.largeSize(db, [][]byte{key}) }), limit)
		reply = run(limit)
	}
	if isTooLong(reply) || string(reply) == string(errorReply(protocol.ErrCrossSlot)) {
		return false
	}
	c.reply(reply)
	return true
}

// boundingSources returns the sources whose total size limits the size of a command's result.
func boundingSources(cmd *command.Command, sources [][]byte, size func(key []byte) int64) [][]byte {
	switch {
	case subtracts(cmd):
		return sources[:1]
	case intersects(cmd):
		return [][]byte{slices.MinFunc(sources, func(a, b []byte) int { return cmp.Compare(size(a), size(b)) })}
	}
	return sources
}

var dataCommands = sync.OnceValue(func() *command.Table {
	table, _ := command.NewTable(command.Data()) // the server has validated these rows at startup
	return table
})

// storeResult is the handler of ~STORE. It runs the command that follows the sources.
func storeResult(c *command.Call) {
	key := c.Args[1]
	left, _ := protocol.ParseInt(c.Args[2])
	count, _ := protocol.ParseInt(c.Args[3])
	sources, args := c.Args[4:4+count], c.Args[4+count:]
	cmd, err := dataCommands().Resolve(args)
	if err != nil {
		c.Out.Error(err)
		return
	}
	for _, source := range boundingSources(cmd, sources, func(key []byte) int64 { return sizeOf(c.DB, key) }) {
		left -= sizeOf(c.DB, source)
	}
	if left < 0 {
		c.Out.Error(errTooLong)
		return
	}
	if executeNested(c, cmd, args); c.Changes == 0 && !c.DB.RemovedHidden() {
		return
	}
	packed := pack(c.DB, key)
	if packed == nil {
		c.Instead = [][]byte{[]byte("DEL"), key}
		return
	}
	// Replicas rebuild the value from its packed form, and the leader needs the same encoding and size.
	if packed[0] == formDump || packed[0] == formLeased {
		if err := unpack(c, c.DB, key, packed); err != nil {
			panic(err) // it was packed just now
		}
	}
	c.Instead = effect(c.DB, key, packed)
}

// executeNested runs another command as part of c, with the memory and quota checks of a single command.
func executeNested(c *command.Call, cmd *command.Command, args [][]byte) {
	outer, outerArgs, kept := c.Cmd, c.Args, c.Kept
	defer func() { c.Cmd, c.Args, c.Kept = outer, outerArgs, kept }()
	c.Cmd, c.Args, c.Kept, c.Budget.QuotaAdmitted = cmd, args, false, false
	c.Execute()
}
