package engine

import (
	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/store"
)

// Batch is a sequence of calls that run atomically, such as EXEC or a script. The caller describes it and passes it
// to the log, which may run Body several times or on another node.
type Batch struct {
	// Set by the caller: the work. The log may adjust these fields for an attempt.

	Body   func(*Tx)        // makes the calls with [Tx.Run]
	DB     *store.DB        // the view for all calls; holds no lock
	Now    int64            // ms; the log replaces it with the time of the attempt
	Out    *protocol.Writer // receives the reply; the log truncates it before a retry
	Keys   [][]byte         // the declared keys of all calls
	Guards []Guard          // Body runs only if none of these watched keys has changed

	All       bool // Body may use any key, so all stripes are locked
	Wide      bool // a call may use any partition, like SCAN or SORT BY; also set when Body makes such a call
	OneSlot   bool // keys in several slots are refused, as in Redis Cluster
	Routed    bool // as in Call
	HasWrites bool // a call is a write command, so a fenced cluster refuses the batch

	Command *command.Command // for diagnostics; nil for EXEC
	Script  string           // for diagnostics; the SHA1 of a script or the name of a function

	// Set by the caller: memory.

	Needs       int64           // estimated bytes
	OutOfMemory func() error    // called before Body if Needs is not available; an error refuses the batch
	Attempt     command.Attempt // holds the reservation for the memory that Body uses
	Writes      []Write         // the calls that count against prefix quotas

	// Set by the caller: optional hints for scheduling and locking.

	Queue      [][][]byte // the arguments of all calls in order, if they are known, so that they can be sent ahead
	Caller     *Call      // has the client's database and options for the calls in Queue
	Prefetcher Prefetcher // must be nil if Queue is set
	LockLazily bool       // a partition is locked only when Body uses one of its keys
	MayRunLong bool       // Body may be slow, so finished requests must not wait to share its entry
	WasBrief   bool       // Body is a script whose previous run was short

	// Set by the caller: forwarding. The log sets Origin, Seq and Home unless the batch came from another node.

	Encode      func() []byte // serializes the batch for another node; nil if it cannot be forwarded
	Origin, Seq uint64        // identify the batch in the reply cache
	Epoch       uint64        // of the cache that it may change; 0 in a durable database
	Home        int           // the partition that it was sent to and, once it is queued, the one that runs it

	// Unclaimed, if set, gets the reply of an Uncertain batch if the log later finds that it has committed. It must
	// neither wait nor keep the reply.
	Unclaimed func(reply []byte)

	// Set by the log for an attempt.

	Within      func(key []byte) bool // reports whether Body may use a key; if nil, Keys and All decide
	Remote      Remote                // nil unless Body may use other partitions
	Observer    BatchObserver         // nil unless the batch is sampled
	Savepoint   *store.Snapshot       // has the values that a rollback restores; nil if there can be no rollback
	Log         EffectsLog            // nil unless deletions may be packed
	AllowWide   bool                  // wide calls can run
	Probe       bool                  // Body runs only to find its first key, and must have no side effects
	LockPerCall bool                  // the log excludes other clients, so stripes are locked for one call at a time
	SendScripts bool                  // Encode must include the source of the scripts

	// BeforeChange, if set, is called before each call that may write, with no stripe locked if LockPerCall is set.
	// Its argument is nil before blocked clients are served, which may change any key.
	BeforeChange func(*Call)

	Quotas        []QuotaNeed // the sums of Writes; a full quota sets Err, and Body does not run
	MaxEffects    int         // limits the bytes of logged effects; 0 is unlimited
	RemoteMemory  int64       // the sum of Tx.Memory in the other locked partitions
	DatasetBefore int64       // the size of the dataset when Body began
	LockWait      int64       // ns spent waiting for the locks of other partitions, in all attempts

	// Results of an attempt, for the log.

	Committed  []func(certain bool) // to be called once a speculative run has committed; see [Tx.AfterCommit]
	TooLong    int                  // the bytes of effects if they exceeded MaxEffects; the batch is then rolled back
	OverBudget error                // set with TooLong if the batch exceeded its memory budget instead
	Touched    []byte               // the first key that Within has refused
	Undeclared bool                 // Body needs keys outside Within; the caller may set it in advance
	Partial    bool                 // the reply is incomplete when Body returns
	Cut        bool                 // Body was interrupted; its writes are not persisted, and are rolled back if possible

	// Results for the caller.

	Err       error // the batch was refused, or its outcome is unknown
	Broken    bool  // a key of Guards may have changed, so Body did not run
	Lost      bool  // qualifies Broken: no change is known, but a guard cannot be decided
	Elsewhere bool  // the reply in Out is from another node or from the reply cache
	Uncertain bool  // an attempt may have committed although the result is an error
	KeepsArgs bool  // the log may still read the arguments of the calls

	tx Tx // the argument of Body
}

// Remote runs the parts of a batch that lie outside its home partition.
type Remote interface {
	// Run runs a call, or returns false if all its keys are in the home.
	Run(*Tx, *Call) (ran bool)
	// NextStep is Tx.NextStep for the other partitions.
	NextStep() bool
}

// BatchObserver follows the calls of a batch.
type BatchObserver interface {
	// Begin precedes each run of Body.
	Begin(*Batch)
	// Call precedes each call.
	Call(*Call)
	// EndStep is called by Tx.NextStep.
	EndStep()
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

// LockWait returns Batch.LockWait.
func (tx *Tx) LockWait() int64 { return tx.batch.LockWait }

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
	if b.Needs >= bufpool.Smallest && (b.HasWrites || b.Needs <= bufpool.Largest-maxScratch) {
		kept = bufpool.Get(int(b.Needs + min(b.Needs, maxScratch))) // growing in steps would leave twice its size as garbage
		defer bufpool.Release(kept)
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
	if broken, lost := e.checkGuards(b, b.Guards); broken {
		b.Broken, b.Lost = true, lost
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
	if b.Observer != nil {
		b.Observer.Begin(b)
	}
	b.Body(tx)
	tx.ServeWaiters()
	tx.ready.batch = nil // kept may point into the log's run, which a reused batch must not keep alive
}

// HasWaiters reports whether the calls so far have changed a key for which a client is blocked.
func (tx *Tx) HasWaiters() bool { return len(tx.ready.list) > 0 }

// ServeWaiters serves those clients as part of the batch.
func (tx *Tx) ServeWaiters() {
	if b := tx.batch; tx.HasWaiters() && !b.Cut && !b.Attempt.Unwound() {
		if b.BeforeChange != nil {
			b.BeforeChange(nil)
		}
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
	if b.Observer != nil {
		b.Observer.EndStep()
	}
	tx.admitted = nil
	tx.ServeWaiters()
	return true
}

// Undeclared reports whether the batch is known to use keys that it does not name.
func (tx *Tx) Undeclared() bool { return tx.batch.Undeclared }

// CheckGuards returns the values for Batch.Broken and Batch.Lost. The keys must be in the batch's partition.
func (tx *Tx) CheckGuards(guards []Guard) (broken, lost bool) {
	tx.batch.DB.Begin(tx.batch.Now, true)
	return tx.engine.checkGuards(tx.batch, guards)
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
	if b := tx.batch; cmd.Is(command.AllKeys) || cmd.ApartUnder(tx.engine.ks.Layout().In(b.DB.Index()).Rules(), args) != nil {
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

// AfterCommit calls f if and when a speculative run has committed. If the outcome is unknown, certain is false.
func (tx *Tx) AfterCommit(f func(certain bool)) {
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
	if o := tx.batch.Observer; o != nil {
		o.Call(c)
	}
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
	if tx.batch.BeforeChange != nil && c.Cmd.Flags&(command.Write|command.MayReplicate) != 0 {
		tx.batch.BeforeChange(c)
	}
	c.NoWait, c.Budget.QuotaAdmitted = true, !c.Scripted
	if tx.batch.LockPerCall && lock(c) {
		defer c.DB.Unlock()
	}
	packs, start := tx.batch.Log != nil && tx.ready.batch != nil && c.Cmd.DeletesKeys(), 0
	if packs {
		start = len(*tx.ready.batch)
	}
	if tx.engine.within(c, &tx.ready); packs {
		tx.noteDeletion(start)
	}
	c.NoWait, c.Budget.QuotaAdmitted = false, false
	if c.Scripted || c.Cmd.Is(command.Swaps) { // the size of the client's request does not limit these effects
		tx.checkLength()
	}
}
