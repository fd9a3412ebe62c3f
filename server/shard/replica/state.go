package replica

import "sync/atomic"

// state decides what a replica may do with its queue. Its parts vary independently: for example, the disks can
// fill in any phase. The zero value is an idle follower.
type state struct {
	role   role
	phase  phase
	log    logCondition
	hidden gateReason // changed by shutGate and openGate; 0 while the gate is open
}

type role uint8

const (
	following role = iota
	leading
	diverged // the keyspace has changes that will never commit, so the replica serves nothing until its resync
)

// phase names the operation that needs the log for itself.
type phase uint8

const (
	phaseOpen     phase = iota
	phaseDraining       // the entries in flight must end before a retime entry
	phaseRetiming       // a retime entry is in flight
	// A transaction's effects count at its finish entry, so they would overwrite a write that is logged in between.
	phasePreparing // a prepare entry is in flight
	phasePrepared  // only the finish entry may follow
)

type logCondition uint8

const (
	logWritable logCondition = iota
	logFull                  // Raft refuses entries for now
	logReadOnly              // failed disks keep entries from committing; see readonly.go
)

// event is a cause of a transition. The zero value changes nothing.
type event uint8

const (
	onElected event = iota + 1
	onDeposed
	onDiverged
	onReplaced // the data was dropped, or is being restored from a snapshot
	onLogRefused
	onLogFreed
	onDisksFailed
	onDisksRecovered
	onRetimeNeeded
	onRetimeProposed
	onRetimeEnded // the entry was applied or has failed
	onPrepareProposed
	onPrepareEnded // the entry was applied or has failed
	onPrepared
	onFinished
)

// after lists all transitions. An event that does not apply to the state leaves it unchanged.
func (s state) after(e event) state {
	switch e {
	case onElected:
		move(&s.role, following, leading)
		move(&s.log, logFull, logWritable)
	case onDeposed:
		move(&s.role, leading, following)
		move(&s.phase, phaseDraining, phaseOpen)
	case onDiverged:
		s.role = diverged
	case onReplaced:
		move(&s.role, diverged, following)
		move(&s.phase, phasePrepared, phaseOpen)
	case onLogRefused:
		move(&s.log, logWritable, logFull)
	case onLogFreed:
		move(&s.log, logFull, logWritable)
	case onDisksFailed:
		s.log = logReadOnly
	case onDisksRecovered:
		move(&s.log, logReadOnly, logWritable)
	case onRetimeNeeded: // it repeats on every tick
		if s.role == leading {
			move(&s.phase, phaseOpen, phaseDraining)
		}
	case onRetimeProposed:
		move(&s.phase, phaseDraining, phaseRetiming)
	case onRetimeEnded:
		move(&s.phase, phaseRetiming, phaseOpen)
	case onPrepareProposed:
		move(&s.phase, phaseOpen, phasePreparing)
		move(&s.phase, phaseDraining, phasePreparing)
	case onPrepareEnded:
		move(&s.phase, phasePreparing, phaseOpen)
	case onPrepared:
		s.phase = phasePrepared
	case onFinished:
		move(&s.phase, phasePrepared, phaseOpen)
	}
	return s
}

func move[T comparable](part *T, from, to T) {
	if *part == from {
		*part = to
	}
}

// takesEntries reports whether the replica may propose entries other than a finish.
func (s state) takesEntries() bool {
	return s.role == leading && s.log != logFull && (s.phase == phaseOpen || s.phase == phaseDraining)
}

// stateCell holds a state that can be read without a lock. Writers must hold the replica's mu.
type stateCell struct{ bits atomic.Uint32 }

func (c *stateCell) get() state {
	n := c.bits.Load()
	return state{role(n), phase(n >> 8), logCondition(n >> 16), gateReason(n >> 24)}
}

func (c *stateCell) set(s state) {
	c.bits.Store(uint32(s.role) | uint32(s.phase)<<8 | uint32(s.log)<<16 | uint32(s.hidden)<<24)
}

func (c *stateCell) leads() bool { return c.get().role == leading }

func (c *stateCell) fire(e event) { c.set(c.get().after(e)) }

func (c *stateCell) setHidden(why gateReason) {
	s := c.get()
	s.hidden = why
	c.set(s)
}

// transition applies an event and returns the previous state. The caller must not hold mu.
func (r *Replica) transition(e event) (was state) {
	r.mu.Lock()
	defer r.mu.Unlock()
	was = r.state.get()
	r.state.fire(e)
	return was
}

// Leads reports whether this replica is the partition's leader.
func (r *Replica) Leads() bool { return r.state.leads() }

// ReadOnly reports whether failed disks keep the partition from committing.
func (r *Replica) ReadOnly() bool { return r.state.get().log == logReadOnly }
