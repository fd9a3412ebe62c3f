// Package multikey runs a multi-key command whose keys are in several partitions as a sequence of
// single-partition steps. The reply, the resulting keys and the events are the same as in one keyspace.
//
// The life of RENAME a b: the transaction that the call is part of holds the partitions of both
// keys. Run asks each what kind of value its key holds, and runs the command on stand-ins in a
// small keyspace of its own: if it fails there, or changes nothing, that is the reply. Else it
// reads a copy of a, runs the command on the copy, and writes what has changed to where it belongs.
// So the handlers are those of package command, and errors, replies and events are theirs. Commands
// that move elements, or take them from the first key that has any, copy no values: see ways.go. A large value
// is not read within the transaction: see staged.go.
//
// The caller makes the steps atomic: locking the partitions, rollback and two-phase commit are in
// server/shard/txn. Package server checks permissions, quotas and memory.
package multikey

import (
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/store"
	"github.com/cachedserver/cached/server/transfer"
)

// Step runs a call whose keys lie in one partition, and returns its reply in the protocol of the
// client. An error reply begins with '-'. After one that says that the transaction is over, further
// steps do nothing and return it again.
//
// Only ~STORE has keys in several partitions. It returns protocol.ErrCrossSlot, and does nothing, unless
// all of them can be used in place.
type Step func(db int, args ...[]byte) (reply []byte)

// Runner runs calls. It has a keyspace of its own for what it needs of their values. Not safe
// for two goroutines.
type Runner struct {
	table  *command.Table
	node   *store.Keyspace
	limit  int64 // bytes of the values that one call copies
	ks     *store.Keyspace
	db     *store.DB
	placed []placed // what the keyspace holds, or may hold
	copied int64    // bytes of the values that the last call has copied
}

type placed struct {
	db  int
	key []byte
}

// Options are what a Runner must know of its node.
type Options struct {
	Table    *command.Table  // has the data commands
	Keyspace *store.Keyspace // the node's, for its layout and number of databases
	Limit    int64           // bytes of the values that one call copies
}

// New returns a runner, to be closed.
func New(o Options) (*Runner, error) {
	ks, err := store.Open(store.Options{Stripes: 1, Databases: o.Keyspace.Databases()})
	if err != nil {
		return nil, err
	}
	return &Runner{table: o.Table, node: o.Keyspace, limit: o.Limit, ks: ks, db: ks.View()}, nil
}

// Close frees what the runner holds.
func (r *Runner) Close() error { return r.ks.Close() }

// call is one under way.
type call struct {
	*Runner
	*command.Call
	step Step
	refs []command.KeyRef

	makeRoom  func(valueBytes int64) // may be nil
	transfers *transfer.Set

	selectionTried  bool     // copySelection has run
	argsOnSelection [][]byte // the call for a source of which only the selection was copied

	movedKind store.Kind // of the source
	movedSize int64      // stored bytes of a large source; 0 if it is small or was not measured

	moves bool   // the command stores its source unchanged under another key
	moved []byte // the packed source, if a stand-in represents it in the runner's keyspace
}

// Run runs a call whose keys lie in several partitions. False: the command has no such form; it
// has done nothing and replied nothing.
func (r *Runner) Run(c *command.Call, step Step) (done bool) { return r.RunWithRoom(c, step, nil, nil) }

// RunWithRoom is Run for a cluster that is short of memory. Before a command copies large values, it calls makeRoom
// with their size. If transfers is not nil, RENAME and COPY use it
// for large values.
func (r *Runner) RunWithRoom(c *command.Call, step Step, makeRoom func(valueBytes int64), transfers *transfer.Set) (done bool) {
	way := wayOf(c.Cmd)
	if way == nil {
		return false
	}
	refs, err := c.Cmd.KeyRefs(c.Args, nil)
	if err != nil {
		c.Out.Error(err)
		return true
	}
	r.with(c, func() {
		c.Changes = 0
		way(&call{Runner: r, Call: c, step: step, refs: refs, makeRoom: makeRoom, transfers: transfers})
	})
	return true
}

// with runs f while the runner's keyspace is the call's: empty, with its database and time.
func (r *Runner) with(c *command.Call, f func()) {
	r.db.SetVersion(c.DB.Version())
	r.db.Begin(c.Now, true)
	r.db.LockAll()
	r.db.Select(c.DB.Index())
	r.copied = 0
	defer func() {
		r.clear()
		r.db.Unlock()
		r.ks.Maintain(freedAtOnce)
	}()
	f()
}

// freedAtOnce is how much of what large values have left is freed behind each call.
const freedAtOnce = 64

// clear empties the keyspace.
func (r *Runner) clear() {
	for _, p := range r.placed {
		r.db.At(p.db).Delete(p.key)
	}
	r.db.EachRemovedHidden(func(int, []byte) {})
	clear(r.placed)
	r.placed = r.placed[:0]
}

// native runs the call, or one with other arguments, in the runner's keyspace.
func (c *call) native(args [][]byte) (reply []byte, events []command.Event) {
	var out protocol.Writer
	out.SetProto(c.Out.Proto())
	own := command.Call{
		Cmd: c.Cmd, Args: args, DB: c.db, Now: c.Now, Rand: c.Rand, Out: &out,
		Settings: c.Settings, Scripted: c.Scripted, NoWait: true, Wanted: ^command.NotifyKeyMiss,
	}
	own.Budget = command.Budget{Node: c.Budget.Node, Held: c.Budget.Held, Copied: true, QuotaAdmitted: c.Budget.QuotaAdmitted}
	own.Execute()
	c.db.EachRemovedHidden(own.NotifyRemovedHidden)
	for _, ev := range own.Events {
		c.placed = append(c.placed, placed{ev.DB, ev.Key})
	}
	return out.Drain(), own.Events
}

// make runs an ordinary command in the runner's keyspace.
func (c *call) make(words ...string) {
	args := make([][]byte, len(words))
	for i, w := range words {
		args[i] = []byte(w)
	}
	cmd, err := c.table.Resolve(args)
	if err != nil {
		panic(err)
	}
	var out protocol.Writer
	cmd.Run(&command.Call{Cmd: cmd, Args: args, DB: c.db, Now: c.Now, Out: &out, Settings: c.Settings, NoWait: true})
}

// at runs f while a database of the runner's keyspace is selected.
func (c *call) at(db int, f func()) {
	home := c.db.Index()
	c.db.Select(db)
	defer c.db.Select(home)
	f()
}

// reply hands a reply of a step on.
func (c *call) reply(b []byte) {
	if failed(b) {
		c.Out.ErrorAsIs(string(b[1 : len(b)-len("\r\n")]))
		return
	}
	c.Out.Raw(b)
}

// failed tells whether a reply is an error.
func failed(reply []byte) bool { return len(reply) > 0 && reply[0] == '-' }

// empty tells whether a reply is a null, of any form and protocol.
func empty(reply []byte) bool {
	return len(reply) > 1 && (reply[0] == '_' || reply[1] == '-' && (reply[0] == '$' || reply[0] == '*'))
}

// partitionOf is where the i-th key of the call lies.
func (c *call) partitionOf(i int) int {
	return c.node.Layout().In(c.Call.DB.Index()).Of(c.Args[c.refs[i].Pos])
}

// groups are the keys of the call by partition, in the order of the first key of each.
func (c *call) groups() (all [][]int) {
	at := map[int]int{}
	for i := range c.refs {
		p := c.partitionOf(i)
		n, there := at[p]
		if !there {
			n = len(all)
			at[p], all = n, append(all, nil)
		}
		all[n] = append(all[n], i)
	}
	return all
}

// neighbours are the keys of the call in order, those together that follow each other in one
// partition.
func (c *call) neighbours() (all [][]int) {
	for i := range c.refs {
		if i == 0 || c.partitionOf(i) != c.partitionOf(i-1) {
			all = append(all, nil)
		}
		all[len(all)-1] = append(all[len(all)-1], i)
	}
	return all
}
