package scripting

import (
	"sync/atomic"

	"github.com/cachedserver/cached/server/command"
)

// Reservation is the set of stripes that a script on a worker may lock.
type Reservation struct {
	stripes []int
	all     bool
	widened bool // Widen has reserved all stripes in addition
}

// stripeCounts counts the reservations of each stripe.
type stripeCounts struct {
	stripes []atomic.Int32
	all     atomic.Int32 // reservations of all stripes
}

func (c *stripeCounts) add(r Reservation, n int32) {
	if r.all {
		c.all.Add(n)
		return
	}
	for _, i := range r.stripes {
		c.stripes[i].Add(n)
	}
}

// Reserve reserves the stripes that a command which runs scripts may lock. The loop calls it before
// it hands the command to a worker, so that its next command already sees the reservation.
func (s *Scheduler) Reserve(c Client, cmd *command.Command, args [][]byte) Reservation {
	r := s.stripesFor(c, cmd, args)
	s.reserved.add(r, 1)
	s.active.Add(1)
	return r
}

// Narrow compiles a script that the loop did not know, and reduces r to the stripes of its keys if
// it uses no others.
func (s *Scheduler) Narrow(r *Reservation, c Client, cmd *command.Command, args [][]byte) {
	if !r.all || !cmd.Is(command.NoMandatoryKeys) {
		return
	}
	if hasBody(cmd) {
		if _, err := s.Eval(args[1]); err != nil {
			return // the command reports the error when it runs
		}
	}
	if keys := s.stripesFor(c, cmd, args); !keys.all {
		s.reserved.add(keys, 1)
		s.reserved.add(*r, -1)
		*r = keys
		s.wake()
	}
}

// Widen extends r to all stripes if a client has blocked on a key since r was made. It reports
// whether r changed.
func (s *Scheduler) Widen(r *Reservation) bool {
	if r.all || !s.o.Engine.Waiting() {
		return false
	}
	s.reserved.all.Add(1)
	r.widened = true
	return true
}

// Release ends a reservation and wakes the suspended clients.
func (s *Scheduler) Release(r Reservation) {
	if r.widened {
		s.reserved.all.Add(-1)
	}
	s.reserved.add(r, -1)
	s.active.Add(-1)
	s.wake()
}

// stripesFor returns the stripes that a command may lock. While any client is blocked on a key, that
// is all of them, because serving the client after a write may touch other keys.
func (s *Scheduler) stripesFor(c Client, cmd *command.Command, args [][]byte) Reservation {
	if s.o.Engine.Waiting() || !s.declaresKeys(c, cmd, args) {
		return Reservation{all: true}
	}
	var r Reservation
	for _, key := range cmd.KeysOf(args, nil) {
		r.stripes = append(r.stripes, s.ks.StripeOf(0, key))
	}
	return r
}

// maxLoopCompile is the longest script that a loop compiles, at about 20 ns per byte.
const maxLoopCompile = 4 << 10

// declaresKeys reports whether a command runs a script that is known to use only its declared keys.
func (s *Scheduler) declaresKeys(c Client, cmd *command.Command, args [][]byte) bool {
	if cmd.Group != "scripting" || !cmd.Is(command.NoMandatoryKeys) {
		return false
	}
	byBody := hasBody(cmd)
	shape := s.Known(cmd.Name[0] == 'F', byBody, args[1])
	if shape == nil && byBody && len(args[1]) <= maxLoopCompile && c.MayRun(cmd, args) {
		if compiled, err := s.Eval(args[1]); err == nil {
			return compiled.Shape.Declared
		}
	}
	return shape != nil && shape.Declared
}

// hasBody reports whether the first argument of cmd is the source of a script.
func hasBody(cmd *command.Command) bool { return cmd.Name == "EVAL" || cmd.Name == "EVAL_RO" }
