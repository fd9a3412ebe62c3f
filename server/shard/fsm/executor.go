package fsm

import (
	"fmt"
	"slices"

	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/wire"
	"github.com/cachedserver/cached/server/store"
)

// MaxLockedCommands is how many commands are applied under one hold of a partition's only stripe.
const MaxLockedCommands = 64

// begin prepares the call for an entry.
func (m *Machine) begin(e *wire.Entry) {
	m.beginLeaseEpoch(e.Epoch)
	c := &m.call
	c.DB.SetVersion(e.Version)
	m.lastEntryVersion.Store(uint32(e.Version))
	if e.Version > m.keys.Version() { // other views follow the newest version seen
		m.keys.SetVersion(e.Version)
	}
	c.Now, c.Settings = e.Now, m.settings(e.Limits)
	c.Rand = command.NewRand(e.Seed)
	c.Origin, c.Node = 0, 0
}

// settings returns this node's settings with the limits of an entry.
func (m *Machine) settings(lim wire.Limits) *command.Settings {
	if now := m.node.Settings(); now != m.nodeSettings || lim != m.limits {
		m.nodeSettings, m.limits = now, lim
		m.entrySettings = *now
		m.entrySettings.MaxString, m.entrySettings.SparseHLL = int64(lim.MaxString), int(lim.SparseHLL)
	}
	return &m.entrySettings
}

// clusterBits is the number of low bits of a ledger epoch that identify the cluster. The rest is the partition's epoch.
const clusterBits = 40

// beginLeaseEpoch starts a new lease ledger at the first entry or run of a newer partition epoch. Ledger epochs never
// repeat, because recreating a partition raises its epoch and each cluster has its own seed. All replicas agree,
// because the entry carries the epoch and the ledger is replicated.
func (m *Machine) beginLeaseEpoch(epoch uint64) {
	if epoch > m.keys.LedgerEpoch(m.p)>>clusterBits {
		m.keys.BeginLife(m.p, epoch<<clusterBits|m.node.Cluster.ClusterNumber()>>(64-clusterBits))
	}
}

// eachBatch begins a wire.KindBatches entry and visits its batches. visit must run or skip each of them.
func (m *Machine) eachBatch(e *wire.Entry, visit func(i int, b *wire.Batch)) {
	d, b := pack.Reader{Rest: e.Body}, &m.decoded
	m.begin(e)
	m.prefetch.begin(d)
	for i := 0; d.More(); i++ {
		if b.Decode(&d); d.Bad {
			panic(fmt.Errorf("internal error: partition %d: %w", m.p, wire.ErrMalformed))
		}
		visit(i, b)
		b.Body = nil
	}
}

func (m *Machine) skipBatch(e *wire.Entry, b *wire.Batch) {
	m.prefetch.skip(b.Count)
	e.Seed += wire.SeedStep * uint64(b.Count)
}

// applyBatches runs the batches of an entry. replies is nil if nobody waits for the answers.
func (m *Machine) applyBatches(e *wire.Entry, replies []Reply) {
	m.unread = replies == nil
	defer func() { m.unread, m.call.Budget.Unread = false, false }()
	m.db.MuteLookups(m.unread) // only the proposer counts hits and misses
	defer m.db.MuteLookups(false)
	m.eachBatch(e, func(i int, b *wire.Batch) {
		if m.unread {
			bufpool.Release(m.replay(e, b, 0))
			return
		}
		to := &replies[i]
		if answer := m.replay(e, b, to.Client); cap(answer) >= bufpool.Smallest { // neither m nor the reply cache holds it
			bufpool.Release(to.Answer)
			to.Answer = answer
		} else {
			to.Answer = append(to.Answer[:0], answer...)
		}
	})
}

// replay runs a batch, unless it was already applied. An answer with a capacity below bufpool.Smallest is valid until
// the next call. Any other belongs to the caller.
func (m *Machine) replay(e *wire.Entry, b *wire.Batch, client uint64) []byte {
	if answer, known := m.lookUp(b); known {
		m.replies.of(b.Origin, b.Seq, e.Now) // a retry counts as a use
		if m.skipBatch(e, b); m.unread {
			return nil
		}
		return slices.Clone(answer)
	}
	m.call.Changes = 0
	answer := m.runBatch(e, b, client, m.answer[:0])
	if b.Has(wire.FlagBlocks) && m.call.Changes == 0 { // a pop that a leader up to 0.4.0 logged in vain, and runs again
		m.replies.of(b.Origin, b.Seq, e.Now)
		bufpool.Release(answer)
		return nil
	}
	if b.Seq != 0 {
		m.cacheReplayed(e, b, answer)
	}
	if m.answer = answer; cap(answer) >= bufpool.Smallest {
		m.answer = nil
	}
	return answer
}

// runBatch runs the commands of a batch and appends their replies. A partition with one stripe stays locked across
// commands. Otherwise each command locks only its own stripes, so that other reads need not wait.
func (m *Machine) runBatch(e *wire.Entry, b *wire.Batch, client uint64, answer []byte) []byte {
	if b.IsAtomic() {
		return m.replayAtomic(e, b, client, answer)
	}
	if b.IsReceipt() {
		m.applyReceipt(b)
		return answer
	}
	c := &m.call
	m.setClient(b, client)
	d := pack.Reader{Rest: b.Body}
	held, whole := 0, !m.keys.MultiStripe(m.p)
	for d.More() {
		m.args = wire.ReadArgs(&d, m.args)
		if m.prefetch.left == 0 {
			m.unlockHeld(&held)
			m.fetchKeys()
		}
		m.prefetch.left--
		if whole && held == 0 {
			c.DB.LockAll()
		}
		if cmd := m.prepareCall(e, b); cmd != nil {
			began := m.node.Slow.BeginCall(c)
			if whole {
				m.node.Engine.Replay(c)
			} else {
				m.node.Engine.LockAndReplay(c)
			}
			m.node.Slow.EndCall(c, began)
			m.marks.ExpectMark(cmd, m.args)
			m.marks.MarkCall(e, c, whole)
		}
		answer = m.appendReply(answer)
		if !whole {
			continue
		}
		if held++; held == MaxLockedCommands || c.DB.CompressionPending() {
			m.unlockHeld(&held)
		}
	}
	m.unlockHeld(&held)
	return answer
}

// unlockHeld unlocks the stripes if held, the number of commands since they were locked, is not 0. It resets held.
func (m *Machine) unlockHeld(held *int) {
	if *held > 0 {
		m.call.DB.Unlock()
		*held = 0
	}
}

// setClient makes the call run for the client of a batch.
func (m *Machine) setClient(b *wire.Batch, client uint64) {
	c := &m.call
	c.DB.Select(b.DB)
	c.NoTouch = b.Has(wire.FlagNoTouch)
	c.Origin, c.Node = client, b.Origin
	c.Budget = command.Budget{Node: m.keys, Copied: true}
	c.Budget.BeginBatch()
	c.Budget.Unread = m.unread
	m.out.SetProto(b.Proto())
}

// prepareCall sets up the call for the command in m.args. If that is refused, it writes the error and returns nil.
func (m *Machine) prepareCall(e *wire.Entry, b *wire.Batch) *command.Command {
	c := &m.call
	c.Rand = command.NewRand(e.Seed)
	e.Seed += wire.SeedStep
	cmd, err := m.resolve(b)
	if err != nil {
		m.out.Error(err)
		return nil
	}
	c.Cmd, c.Args = cmd, m.args
	// A command gets an independent sequence, unless all replicas must draw the same numbers for it.
	// Such writes draw at most one number per key, so they are unbiased without a fork.
	if !cmd.Is(command.Write) || cmd.Is(command.Chooses) { // SPOP is logged as its effects
		c.Rand = c.Rand.Fork()
	}
	return cmd
}

// resolve returns the command in m.args, or the error that refuses it.
func (m *Machine) resolve(b *wire.Batch) (*command.Command, error) {
	if err := wire.RefusalError(m.args); err != nil {
		return nil, err
	}
	cmd, err := m.node.Table.Resolve(m.args)
	switch {
	case err != nil:
		return nil, err
	case cmd.Run == nil:
		return nil, protocol.UnknownCommand(m.args)
	case b.Has(wire.FlagNoMemory) && cmd.Is(command.DenyOOM):
		return nil, protocol.ErrOOM
	}
	return cmd, nil
}

// appendReply moves the reply of the last command to the end of answer.
func (m *Machine) appendReply(answer []byte) []byte {
	if b := &m.call.Budget; b.Cut {
		b.Cut = false
		m.out.Truncate(0)
		m.out.Error(wire.ErrUnknownOutcome)
	}
	return Flatten(&m.out, answer)
}

// replayEffects runs the commands of effects.
func (m *Machine) replayEffects(e *wire.Entry, d *pack.Reader) {
	c := &m.call
	c.DB.MuteLookups(true) // the leader counted them when it ran the commands
	defer c.DB.MuteLookups(false)
	if m.observers.hold() {
		defer m.observers.release(true)
	}
	effects := engine.ReadEffects(d.Rest)
	held := 0 // effects since the stripes were locked
	for !d.Bad && effects.Next() {
		effect := &effects.Entry
		c.DB.Select(int(effect.DB))
		c.DB.SetVersion(effect.Version)
		if effect.Now == 0 { // chosen by the leader's policy
			m.unlockHeld(&held)
			m.replayEviction(e, effect)
			continue
		}
		if held == 0 {
			c.DB.LockAll()
		}
		for _, args := range effect.Commands {
			cmd, err := m.node.Table.Resolve(args)
			if err != nil || cmd.Run == nil {
				continue
			}
			c.Cmd, c.Args, c.Now, c.Rand = cmd, args, effect.Now, command.NewRand(effect.Seed)
			m.marks.ExpectMark(cmd, args)
			m.node.Engine.Replay(c)
			m.out.Truncate(0)
		}
		if held++; held == MaxLockedCommands || c.DB.CompressionPending() {
			m.unlockHeld(&held)
		}
	}
	if effects.Err != nil {
		panic(fmt.Errorf("internal error: partition %d: %w", m.p, effects.Err))
	}
	m.out.Shrink(wire.MaxEntry)
	m.unlockHeld(&held)
}

// releaseEntry drops the scratch slices that point into the last entry, which would keep all of it in memory.
func (m *Machine) releaseEntry() {
	m.args, m.call.Keys, m.call.Events = wire.Emptied(m.args), wire.Emptied(m.call.Keys), wire.Emptied(m.call.Events)
	m.call.ForgetArgs()
	m.prefetch.begin(pack.Reader{})
}

// AppendEvicted adds a victim to effects: a DEL without a time. Its seed is the cause, which only diagnostics use.
func AppendEvicted(effects []byte, version uint8, db int, key []byte, cause store.Cause) []byte {
	e := protocol.Entry{Version: version, Seed: uint64(cause), DB: uint32(db), Commands: [][][]byte{{[]byte("DEL"), key}}}
	return pack.AppendBytes(effects, protocol.AppendEntry(nil, &e))
}

// replayEviction deletes the victims in an effect of AppendEvicted. It locks only the stripe of each.
func (m *Machine) replayEviction(e *wire.Entry, effect *protocol.Entry) {
	db := m.call.DB
	for _, args := range effect.Commands {
		db.LockKey(args[1])
		db.Begin(e.Now, true)
		db.SetEvictionCause(store.Cause(effect.Seed))
		db.Evicted(args[1])
		db.Unlock()
	}
}

// replayAtomic is runBatch for an atomic batch.
func (m *Machine) replayAtomic(e *wire.Entry, b *wire.Batch, client uint64, answer []byte) []byte {
	m.prefetch.skip(b.Count)
	m.call.DB.LockAll()
	defer m.call.DB.Unlock()
	if m.observers.hold() {
		defer m.observers.release(true)
	}
	return m.runAtomic(e, b, client, answer, func(c *engine.Call) {
		m.node.Engine.Replay(c)
		m.marks.MarkCall(e, c, true)
	})
}

// runAtomic runs the commands of an atomic batch, whose stripes are locked, and appends their replies.
func (m *Machine) runAtomic(e *wire.Entry, b *wire.Batch, client uint64, answer []byte, run func(*engine.Call)) []byte {
	if b.Has(wire.FlagNoMemory) {
		return append(answer, wire.Refuse(b.Count, protocol.ErrOOM)...)
	}
	m.setClient(b, client)
	m.out.Array(b.Count - 1)
	answer = Flatten(&m.out, answer)
	for d := (pack.Reader{Rest: b.Body[len(wire.BeginAtomic):]}); d.More(); {
		m.args = wire.ReadArgs(&d, m.args)
		if cmd := m.prepareCall(e, b); cmd != nil {
			m.marks.ExpectMark(cmd, m.args)
			began := m.node.Slow.BeginCall(&m.call)
			run(&m.call)
			m.node.Slow.EndCall(&m.call, began)
		}
		answer = m.appendReply(answer)
	}
	return answer
}
