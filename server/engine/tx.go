package engine

import (
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/store"
)

// Batch is several calls that seem to happen at one instant: EXEC, or a script
// with all that it calls. Body runs them, one after the other, by [Tx.Run], and
// touches nothing but the keys that the batch names.
type Batch struct {
	DB   *store.DB // the view of all the calls; holds no lock
	Now  int64     // ms
	Keys [][]byte  // of all the calls
	All  bool      // any key may be touched: all stripes are taken

	Guards []Guard // the body runs only if none of them was broken
	Broken bool    // set if one was
	Err    error   // set if the body did not run, or nobody knows whether it counts

	// Within tells which keys the batch may touch, where the log cares; nil: those
	// that it names, or any if All.
	Within func(key []byte) bool

	// Undeclared is set when the body was refused a key outside of Within. It may be set before,
	// of a body that is known to touch such.
	Undeclared bool
	// Touched is the first such key.
	Touched []byte
	// Wide is set if the body has a call whose keys may be in any partition, such as SCAN or SORT BY.
	// The log sets AllowWide while it can run such calls.
	Wide, AllowWide bool
	// Probe says that the body is run to see whether it touches any key: it is to do nothing else either.
	Probe bool
	// Committed is what the body has left to do after a speculative run has committed; see Tx.AfterCommit.
	Committed []func()

	Body func(*Tx)

	// Command and Script identify the batch in diagnostics. Command is nil for EXEC. Script is the SHA1 of
	// a script or the name of a function.
	Command *command.Command
	Script  string

	// OneSlot says that the caller goes by the rule of Redis Cluster: keys of several slots are
	// refused, also where the log could lock them together.
	OneSlot bool
	// Queue is the arguments of all calls of the body, in order, which it makes as Caller says, if they
	// are known before: the log may then run some together. nil: they are not.
	Queue  [][][]byte
	Caller *Call
	// Prefetcher is optional, and must be nil if Queue is set.
	Prefetcher Prefetcher
	// Remote is set by the log if the batch may use other partitions.
	Remote Remote
	// LockLazily locks the partition of a key only when the body uses that key.
	LockLazily bool

	// Needs is about how many bytes of memory the batch may take. Where a log finds that
	// there are none it asks OutOfMemory, once, before Body: an error refuses the batch.
	Needs       int64
	OutOfMemory func() error
	// Attempt holds the reservation for the memory that the body uses while it runs.
	Attempt command.Attempt
	// RemoteMemory is the sum of Tx.Memory in the other partitions that the batch has locked.
	RemoteMemory int64
	// DatasetBefore is the size of the dataset when the body began.
	DatasetBefore int64
	// HasWrites is set if a call of the body is a write command. A fenced cluster refuses such a batch.
	HasWrites bool
	// Writes are the calls that count against prefix quotas. The log sums them up in Quotas. If a
	// quota has no room, it sets Err and does not run Body.
	Writes []Write
	Quotas []QuotaNeed

	// MaxEffects bounds the bytes that the batch's effects have in the log; 0: nothing does. A
	// write beyond it is refused, and TooLong says how many there were: nothing of the batch
	// is to count.
	MaxEffects, TooLong int
	// OverBudget is set with TooLong if the batch exceeded its memory budget instead.
	OverBudget error
	// Savepoint, if the log sets it, keeps the values that a rollback of the batch would restore.
	Savepoint *store.Snapshot

	// Out is where the body replies; the log may drop what it wrote and have it run
	// again, or run elsewhere.
	Out *protocol.Writer
	// Encode describes the batch, for another node to run it; nil: it cannot.
	Encode func() []byte
	// SendScripts tells Encode that the other node needs the source of the scripts.
	SendScripts bool
	// Uncertain is set if an attempt may have committed although the result is an error.
	Uncertain bool
	// MayRunLong says that the body may take long: nobody is to wait for it whose own work is done.
	MayRunLong bool
	// WasBrief is set if the body is a script whose previous run was short.
	WasBrief bool
	// Lends says that the log keeps everybody else out by other means: stripes are held
	// for a call at a time, so that nobody who came too early waits for the whole.
	LockPerCall bool
	// Elsewhere is set if another node ran it; its reply is in Out.
	Elsewhere bool
	// Partial is set by a body whose reply is not all written when it ends.
	Partial bool
	// Cut is set by a body that was ended before its time, for the node closes: a log
	// that can has nothing of the batch count. Nothing of it is kept on disk.
	Cut bool
	// Origin and Seq are by what the log knows a batch that came from another node.
	Origin, Seq uint64
	// Home is the partition that such a batch was sent to, which names no keys. Once a batch
	// is queued, it is the partition that runs it.
	Home int

	tx Tx // what Body is given
}

// Remote runs the parts of a batch that lie outside its home partition.
type Remote interface {
	// Run runs a call, or returns false if all its keys are in the home.
	Run(*Tx, *Call) (ran bool)
	// NextStep is Tx.NextStep for the other partitions.
	NextStep() bool
}

// Tx is a batch under way.
type Tx struct {
	engine *Engine
	batch  *Batch
	ready  readyKeys
	begun  int // bytes that other effects had before

	admitted []string // prefixes that AdmitQuotas has accepted

	txMemory
}

// Cut says that the batch ends before its time.
func (tx *Tx) Cut() { tx.batch.Cut = true }

// Transact runs a batch. The memory that it may need was made room for before.
func (e *Engine) Transact(b *Batch) { e.lockAndTransact(b, false) }

// lockAndTransact implements Transact. Unlike a replayed batch, a client's batch may get a later time.
func (e *Engine) lockAndTransact(b *Batch, fromClient bool) {
	b.DB.Begin(b.Now, true)
	e.hold(b)
	defer b.DB.Unlock()
	now := e.ks.Current(b.Now)
	if fromClient {
		now = e.ks.Refresh(now)
	}
	if now != b.Now {
		b.Now = now
		b.DB.Begin(now, true)
	}
	if e.journals.Load() == nil {
		e.transact(b, nil)
		return
	}
	var kept []byte
	if b.HasWrites && b.Needs > maxScratch { // growing in steps would leave twice its size as garbage
		kept = make([]byte, 0, b.Needs+maxScratch)
	}
	defer func() { // also what a body did before it panicked
		if !b.Cut {
			e.keep(&kept)
		}
	}()
	e.transact(b, &kept)
}

// transact runs a batch whose stripes are held, or lent.
func (e *Engine) transact(b *Batch, kept *[]byte) {
	if !e.unbroken(b, b.Guards) {
		b.Broken = true
		return
	}
	tx := &b.tx
	*tx = Tx{engine: e, batch: b}
	if tx.ready.batch = kept; kept != nil {
		tx.begun = len(*kept)
	}
	tx.copiesBefore = tx.savepointCopies()
	b.Attempt.Begin(b.Needs)
	b.DatasetBefore = e.ks.Dataset()
	b.Body(tx)
	tx.ServeWaiters()
	tx.ready.batch = nil // kept may point into the log's run, which a reused batch must not keep alive
}

// HasWaiters reports whether the calls so far have changed a key for which a client is blocked.
func (tx *Tx) HasWaiters() bool { return len(tx.ready.list) > 0 }

// ServeWaiters serves those clients as part of the batch.
func (tx *Tx) ServeWaiters() {
	if b := tx.batch; tx.HasWaiters() && !b.Cut && !b.Attempt.Unwound() {
		defer b.borrow()()
		tx.engine.serve(b.DB, b.Now, &tx.ready)
		tx.ready = readyKeys{batch: tx.ready.batch}
	}
}

// maxStepsMemory is the memory for new data, effects and undo records from which a batch takes no further step.
const maxStepsMemory = 512 << 10

// NextStep separates two commands that only share a commit: blocked clients are served between them, and quotas
// are checked again. It returns false if the batch should end instead.
func (tx *Tx) NextStep() bool {
	b := tx.batch
	used := tx.Memory() + b.RemoteMemory + max(tx.engine.ks.Dataset()-b.DatasetBefore, 0)
	if b.Cut || b.TooLong > 0 || b.Attempt.Unwound() || used > maxStepsMemory {
		return false
	}
	if b.Remote != nil && !b.Remote.NextStep() {
		return false
	}
	tx.admitted = nil
	tx.ServeWaiters()
	return true
}

// Undeclared reports whether the batch is known to use keys that it does not name.
func (tx *Tx) Undeclared() bool { return tx.batch.Undeclared }

// Intact reports whether no key of the guards has changed. The keys must be in the batch's partition.
func (tx *Tx) Intact(guards []Guard) bool {
	tx.batch.DB.Begin(tx.batch.Now, true)
	return tx.engine.unbroken(tx.batch, guards)
}

// unbroken tells whether all guards of a batch hold.
func (e *Engine) unbroken(b *Batch, guards []Guard) bool {
	if len(guards) == 0 {
		return true
	}
	defer b.borrow()()
	for i := range guards {
		if !e.intact(b.DB, &guards[i]) {
			return false
		}
	}
	return true
}

// borrow takes the stripes of a batch that lends them; what it returns gives them back.
func (b *Batch) borrow() (back func()) {
	if !b.LockPerCall {
		return func() {}
	}
	b.DB.LockAll()
	return b.DB.Unlock
}

// hold takes the stripes of the batch's keys, and all if those who wait for one
// of them need others.
func (e *Engine) hold(b *Batch) {
	if b.All {
		b.DB.LockAll()
		return
	}
	keys := b.Keys
	for i := range b.Guards {
		keys = append(keys, b.Guards[i].Key)
	}
	if len(keys) == 0 {
		return
	}
	b.DB.LockKeys(keys)
	if e.hearing.waiting.Load() == 0 {
		return
	}
	for _, key := range b.Keys {
		if e.waiters.wide(key) {
			lockRest(b.DB)
			return
		}
	}
}

// Add makes the batch hold the stripes of a call. Without keys that can be told
// beforehand, it holds all.
func (b *Batch) Add(cmd *command.Command, args [][]byte) {
	if cmd.Flags&(command.AllKeys|command.AtOnce) != 0 {
		b.All = true
	}
	b.Wide = b.Wide || isWide(cmd, args)
	b.Keys = cmd.KeysOf(args, b.Keys)
	if cmd.Is(command.DenyOOM) {
		b.Want(args)
	}
}

// isWide reports whether a call may access keys in partitions that its arguments do not identify.
func isWide(cmd *command.Command, args [][]byte) bool {
	return cmd.Is(command.AllKeys) || cmd.Apart != nil && cmd.Apart(args) != nil
}

// Want adds the memory of a call with these arguments to what the batch needs.
func (b *Batch) Want(args [][]byte) {
	b.Needs += perCall
	for _, a := range args {
		b.Needs += int64(len(a))
	}
}

// perCall is the memory that a call may take beside its arguments.
const perCall = 96

// TouchesOtherKeys tells whether a call touches keys that the log does not let the batch touch.
func (tx *Tx) TouchesOtherKeys(cmd *command.Command, args [][]byte) bool {
	within := tx.batch.Within
	if within == nil {
		return false
	}
	if cmd.Is(command.Agreed) { // it changes the cluster's metadata, which cannot be rolled back
		return true
	}
	if b := tx.batch; isWide(cmd, args) {
		b.Wide, b.Undeclared = true, true
		return !b.AllowWide
	}
	var keys [][]byte
	if i := cmd.OneKey(); i > 0 {
		keys = args[i : i+1]
	} else {
		keys = cmd.KeysOf(args, nil)
	}
	for _, key := range keys {
		if !within(key) {
			tx.touch(key)
			return true
		}
	}
	return false
}

// touch notes what the body is refused.
func (tx *Tx) touch(key []byte) {
	if b := tx.batch; !b.Undeclared || b.Touched == nil {
		b.Undeclared, b.Touched = true, append([]byte{}, key...)
	}
}

// Probes tells whether a call that has an effect beside the keyspace, about something of that name, must wait for
// the body's next run.
func (tx *Tx) Probes(name []byte) bool {
	if tx.batch.Probe {
		tx.touch(name)
	}
	return tx.batch.Probe
}

// Speculative reports whether the run can be rolled back.
func (tx *Tx) Speculative() bool { return tx.batch.Savepoint != nil }

// AfterCommit calls f if and when a speculative run has committed.
func (tx *Tx) AfterCommit(f func()) {
	tx.batch.Committed = append(tx.batch.Committed, f)
}

// Step runs one call whose keys lie in one partition as a part of a transaction, in a database of the
// given index, and returns its reply, which is the caller's, in the protocol of the whole command's. Commands whose keys lie in
// several partitions are made of such calls. After an error of the log, as of a partition that was
// lost, nothing of the transaction counts: whoever calls it just ends.
type Step func(db int, args ...[]byte) (reply []byte)

// Run runs a call of the batch: on its view, at its time, with its keys among
// those of the batch. The call waits for nothing: what blocks elsewhere finds
// nothing here. If the attempt unwinds, the call may have no reply.
func (tx *Tx) Run(c *Call) {
	if tx.Speculative() && !tx.coverEffects(c) {
		c.Changes = 0
		return
	}
	if remote := tx.batch.Remote; remote == nil || !remote.Run(tx, c) {
		tx.RunHere(c)
	}
}

// RunHere is Run of a call whose keys are in the partition at hand.
func (tx *Tx) RunHere(c *Call) {
	if c.Cmd.Is(command.Write) {
		if err := tx.checkMemory(c); err != nil {
			c.Changes = 0
			c.Out.Error(err)
			return
		}
	}
	c.NoWait, c.Budget.QuotaAdmitted = true, !c.Scripted
	if tx.batch.LockPerCall && lock(c) {
		defer c.DB.Unlock()
	}
	tx.engine.within(c, &tx.ready)
	c.NoWait, c.Budget.QuotaAdmitted = false, false
	if c.Scripted || c.Cmd.Is(command.Swaps) { // the size of the client's request does not limit these effects
		tx.checkLength()
	}
}
