package replica

import (
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/marks"
	"github.com/cachedserver/cached/server/shard/wire"
	"github.com/cachedserver/cached/server/store"
)

// executor runs the commands of entries on one partition's keys. It is deterministic, and knows nothing about the
// queue or the leadership. The replica's applyMu guards it.
type executor struct {
	host      *host.Host
	p         int
	marks     *marks.State
	observers *Observers
	replies   replyCache

	db               *store.DB
	call             engine.Call
	out              protocol.Writer
	prefetch         keyPrefetch
	unread           bool          // nobody waits for the answers of the current entry
	lastEntryVersion atomic.Uint32 // 0 before the first entry; may be read without applyMu

	// entrySettings is nodeSettings with the limits of the current entry.
	limits        wire.Limits
	nodeSettings  *command.Settings
	entrySettings command.Settings

	// These are scratch space.
	args    [][]byte
	answer  []byte
	decoded Request
	atomic  engine.Batch
	changed KeySet
	logged  wire.Answers
}

// MaxLockedCommands is how many commands are applied under one hold of a partition's only stripe.
const MaxLockedCommands = 64

// begin prepares the call for an entry.
func (ex *executor) begin(e *wire.Entry) {
	ex.beginLeaseEpoch(e.Epoch)
	c := &ex.call
	c.DB.SetVersion(e.Version)
	ex.lastEntryVersion.Store(uint32(e.Version))
	if e.Version > ex.host.Keyspace.Version() { // other views follow the newest version seen
		ex.host.Keyspace.SetVersion(e.Version)
	}
	c.Now, c.Settings = e.Now, ex.settings(e.Limits)
	c.Rand = command.NewRand(e.Seed)
	c.Origin, c.Node = 0, 0
}

// settings returns this node's settings with the limits of an entry.
func (ex *executor) settings(lim wire.Limits) *command.Settings {
	if now := ex.host.Settings(); now != ex.nodeSettings || lim != ex.limits {
		ex.nodeSettings, ex.limits = now, lim
		ex.entrySettings = *now
		ex.entrySettings.MaxString, ex.entrySettings.SparseHLL = int64(lim.MaxString), int(lim.SparseHLL)
	}
	return &ex.entrySettings
}

// clusterBits is the number of low bits of a ledger epoch that identify the cluster. The rest is the partition's epoch.
const clusterBits = 40

// beginLeaseEpoch starts a new lease ledger at the first entry or run of a newer partition epoch. Ledger epochs never
// repeat, because recreating a partition raises its epoch and each cluster has its own seed. All replicas agree,
// because the entry carries the epoch and the ledger is replicated.
func (ex *executor) beginLeaseEpoch(epoch uint64) {
	if epoch > ex.host.Keyspace.LedgerEpoch(ex.p)>>clusterBits {
		ex.host.Keyspace.BeginLife(ex.p, epoch<<clusterBits|ex.host.ClusterNumber()>>(64-clusterBits))
	}
}

// eachBatch begins a wire.KindBatches entry and visits its batches. visit must run or skip each of them.
func (ex *executor) eachBatch(e *wire.Entry, visit func(i int, b *Request)) {
	d, b := pack.Reader{Rest: e.Body}, &ex.decoded
	ex.begin(e)
	ex.prefetch.begin(d)
	for i := 0; d.More(); i++ {
		if b.Decode(&d); d.Bad {
			panic(fmt.Errorf("internal error: partition %d: %w", ex.p, wire.ErrMalformed))
		}
		visit(i, b)
		b.Body, b.Answer, b.Client = nil, nil, 0
	}
}

func (ex *executor) skipBatch(e *wire.Entry, b *Request) {
	ex.prefetch.skip(b.Count)
	e.Seed += wire.SeedStep * uint64(b.Count)
}

// replay runs a batch, unless it was already applied. An answer with a capacity below bufpool.Smallest is valid until
// the next call. Any other belongs to the caller.
func (ex *executor) replay(e *wire.Entry, b *Request) {
	if b.Seq != 0 {
		if known, answer := ex.replies.look(b.Origin, b.Seq); known != fresh {
			if known == unknown {
				answer = wire.Refuse(b.Count, wire.ErrUnknownOutcome)
			}
			ex.replies.of(b.Origin, b.Seq, e.Now) // a retry counts as a use
			if ex.skipBatch(e, b); !ex.unread {
				b.Answer = slices.Clone(answer)
			}
			return
		}
	}
	ex.call.Changes = 0
	b.Answer = ex.runBatch(e, b, ex.answer[:0])
	if b.Has(wire.FlagBlocks) && ex.call.Changes == 0 { // a pop that a leader up to 0.4.0 logged in vain, and runs again
		ex.replies.of(b.Origin, b.Seq, e.Now)
		b.SetAnswer(nil)
		return
	}
	if b.Seq != 0 {
		ex.cacheReplayed(e, b)
	}
	if ex.answer = b.Answer; cap(ex.answer) >= bufpool.Smallest {
		ex.answer = nil
	}
}

// runBatch runs the commands of a batch and appends their replies. A partition with one stripe stays locked across
// commands. Otherwise each command locks only its own stripes, so that other reads need not wait.
func (ex *executor) runBatch(e *wire.Entry, b *Request, answer []byte) []byte {
	if b.IsAtomic() {
		return ex.replayAtomic(e, b, answer)
	}
	if b.IsReceipt() {
		ex.applyReceipt(b)
		return answer
	}
	c := &ex.call
	ex.setClient(b)
	d := pack.Reader{Rest: b.Body}
	held, whole := 0, !ex.host.Keyspace.MultiStripe(ex.p)
	for d.More() {
		ex.args = wire.ReadArgs(&d, ex.args)
		if ex.prefetch.left == 0 {
			if held > 0 {
				c.DB.Unlock()
				held = 0
			}
			ex.fetchKeys()
		}
		ex.prefetch.left--
		if whole && held == 0 {
			c.DB.LockAll()
		}
		if cmd := ex.prepareCall(e, b); cmd != nil {
			began := ex.host.Slow.BeginCall(c)
			if whole {
				ex.host.Engine.Replay(c)
			} else {
				ex.host.Engine.LockAndReplay(c)
			}
			ex.host.Slow.EndCall(c, began)
			ex.marks.ExpectMark(cmd, ex.args)
			ex.marks.MarkCall(e, c, whole)
		}
		answer = ex.appendReply(answer)
		if !whole {
			continue
		}
		if held++; held == MaxLockedCommands || c.DB.CompressionPending() {
			c.DB.Unlock()
			held = 0
		}
	}
	if held > 0 {
		c.DB.Unlock()
	}
	return answer
}

// setClient makes the call run for the client of a batch.
func (ex *executor) setClient(b *Request) {
	c := &ex.call
	c.DB.Select(b.DB)
	c.NoTouch = b.Has(wire.FlagNoTouch)
	c.Origin, c.Node = b.Client, b.Origin
	c.Budget = ex.host.NewBudget(0)
	c.Budget.Unread = ex.unread
	ex.out.SetProto(b.Proto())
}

// prepareCall sets up the call for the command in ex.args. If that is refused, it writes the error and returns nil.
func (ex *executor) prepareCall(e *wire.Entry, b *Request) *command.Command {
	c := &ex.call
	c.Rand = command.NewRand(e.Seed)
	e.Seed += wire.SeedStep
	cmd, err := ex.resolve(b)
	if err != nil {
		ex.out.Error(err)
		return nil
	}
	c.Cmd, c.Args = cmd, ex.args
	// A command gets an independent sequence, unless all replicas must draw the same numbers for it.
	// Such writes draw at most one number per key, so they are unbiased without a fork.
	if !cmd.Is(command.Write) || cmd.Is(command.Chooses) { // SPOP is logged as its effects
		c.Rand = c.Rand.Fork()
	}
	return cmd
}

// resolve returns the command in ex.args, or the error that refuses it.
func (ex *executor) resolve(b *Request) (*command.Command, error) {
	if err := wire.RefusalError(ex.args); err != nil {
		return nil, err
	}
	cmd, err := ex.host.Table.Resolve(ex.args)
	switch {
	case err != nil:
		return nil, err
	case cmd.Run == nil:
		return nil, protocol.UnknownCommand(ex.args)
	case b.Has(wire.FlagNoMemory) && cmd.Is(command.DenyOOM):
		return nil, protocol.ErrOOM
	}
	return cmd, nil
}

// appendReply moves the reply of the last command to the end of answer.
func (ex *executor) appendReply(answer []byte) []byte {
	if b := &ex.call.Budget; b.Cut {
		b.Cut = false
		ex.out.Truncate(0)
		ex.out.Error(wire.ErrUnknownOutcome)
	}
	return flatten(&ex.out, answer)
}

// replayEffects runs the commands of effects.
func (ex *executor) replayEffects(e *wire.Entry, d *pack.Reader) {
	c := &ex.call
	c.DB.MuteLookups(true) // the leader counted them when it ran the commands
	defer c.DB.MuteLookups(false)
	if ex.observers.hold() {
		defer ex.observers.release(true)
	}
	effects := engine.ReadEffects(d.Rest)
	held := 0 // effects since the stripes were locked
	for !d.Bad && effects.Next() {
		effect := &effects.Entry
		c.DB.Select(int(effect.DB))
		c.DB.SetVersion(effect.Version)
		if effect.Now == 0 { // chosen by the leader's policy
			if held > 0 {
				c.DB.Unlock()
				held = 0
			}
			ex.replayEviction(e, effect)
			continue
		}
		if held == 0 {
			c.DB.LockAll()
		}
		for _, args := range effect.Commands {
			cmd, err := ex.host.Table.Resolve(args)
			if err != nil || cmd.Run == nil {
				continue
			}
			c.Cmd, c.Args, c.Now, c.Rand = cmd, args, effect.Now, command.NewRand(effect.Seed)
			ex.marks.ExpectMark(cmd, args)
			ex.host.Engine.Replay(c)
			ex.out.Truncate(0)
		}
		if held++; held == MaxLockedCommands || c.DB.CompressionPending() {
			c.DB.Unlock()
			held = 0
		}
	}
	if effects.Err != nil {
		panic(fmt.Errorf("internal error: partition %d: %w", ex.p, effects.Err))
	}
	if ex.out.Shrink(wire.MaxEntry); held > 0 {
		c.DB.Unlock()
	}
}

// releaseEntry drops the scratch slices that point into the last entry, which would keep all of it in memory.
// It must be called with applyMu held.
func (ex *executor) releaseEntry() {
	ex.args, ex.call.Keys, ex.call.Events = wire.Emptied(ex.args), wire.Emptied(ex.call.Keys), wire.Emptied(ex.call.Events)
	ex.call.ForgetArgs()
	ex.prefetch.begin(pack.Reader{})
}

// appendEvicted adds a victim to effects: a DEL without a time. Its seed is the cause, which only diagnostics use.
func appendEvicted(effects []byte, version uint8, db int, key []byte, cause store.Cause) []byte {
	e := protocol.Entry{Version: version, Seed: uint64(cause), DB: uint32(db), Commands: [][][]byte{{[]byte("DEL"), key}}}
	return pack.AppendBytes(effects, protocol.AppendEntry(nil, &e))
}

// replayEviction deletes the victims in an effect of appendEvicted. It locks only the stripe of each.
func (ex *executor) replayEviction(e *wire.Entry, effect *protocol.Entry) {
	db := ex.call.DB
	for _, args := range effect.Commands {
		db.LockKey(args[1])
		db.Begin(e.Now, true)
		db.SetEvictionCause(store.Cause(effect.Seed))
		db.Evicted(args[1])
		db.Unlock()
	}
}

// replayAtomic is runBatch for an atomic batch.
func (ex *executor) replayAtomic(e *wire.Entry, b *Request, answer []byte) []byte {
	ex.prefetch.skip(b.Count)
	ex.call.DB.LockAll()
	defer ex.call.DB.Unlock()
	if ex.observers.hold() {
		defer ex.observers.release(true)
	}
	return ex.runAtomic(e, b, answer, func(c *engine.Call) {
		ex.host.Engine.Replay(c)
		ex.marks.MarkCall(e, c, true)
	})
}

// runAtomic runs the commands of an atomic batch, whose stripes are locked, and appends their replies.
func (ex *executor) runAtomic(e *wire.Entry, b *Request, answer []byte, run func(*engine.Call)) []byte {
	if b.Has(wire.FlagNoMemory) {
		return append(answer, wire.Refuse(b.Count, protocol.ErrOOM)...)
	}
	ex.setClient(b)
	ex.out.Array(b.Count - 1)
	answer = flatten(&ex.out, answer)
	for d := (pack.Reader{Rest: b.Body[len(wire.BeginAtomic):]}); d.More(); {
		ex.args = wire.ReadArgs(&d, ex.args)
		if cmd := ex.prepareCall(e, b); cmd != nil {
			ex.marks.ExpectMark(cmd, ex.args)
			began := ex.host.Slow.BeginCall(&ex.call)
			run(&ex.call)
			ex.host.Slow.EndCall(&ex.call, began)
		}
		answer = ex.appendReply(answer)
	}
	return answer
}
