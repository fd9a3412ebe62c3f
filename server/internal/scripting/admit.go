package scripting

import (
	"runtime"
	"time"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/admit"
)

// Client is a connection whose commands may have to wait for scripts.
type Client interface {
	// MayRun reports whether the client is authenticated and permitted to run the command.
	MayRun(cmd *command.Command, args [][]byte) bool
	// IsLocal reports whether cmd is handled by the server instead of the engine.
	IsLocal(cmd *command.Command) bool
	// Wake is called when the client's ticket ends.
	Wake(admit.State)
}

// spinTime is how long a loop waits for a script before it suspends a client. Most scripts end by then.
const spinTime = 50 * time.Microsecond

// Admit decides whether a command may run on a loop while scripts are active. If the command may need
// a reserved stripe, Admit returns a ticket after which the client must retry, or BUSY if a script has run too long.
func (s *Scheduler) Admit(c Client, cmd *command.Command, args [][]byte) (*admit.Ticket, error) {
	if !needsStripe(cmd) {
		return nil, nil
	}
	for end := time.Now().Add(spinTime); time.Now().Before(end); runtime.Gosched() {
		if s.avoidsReserved(c, cmd, args) {
			return nil, nil
		}
		if s.busy.Load() {
			return nil, s.busyError()
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.avoidsReserved(c, cmd, args) || s.busy.Load() { // the state changed after the last check
		retry := admit.NewTicket(c.Wake)
		retry.Grant()
		return retry, nil
	}
	s.barrier.Close(0)
	if !s.needsAll(c, cmd, args) {
		return s.barrier.Wait(c.Wake), nil
	}
	s.queued.Add(1)
	return s.barrier.Wait(func(state admit.State) {
		s.queued.Add(-1)
		c.Wake(state)
	}), nil
}

// wake makes all suspended clients retry.
func (s *Scheduler) wake() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.wakeLocked()
}

func (s *Scheduler) wakeLocked() {
	if s.barrier.Closed() {
		s.mostWoken = max(s.mostWoken, s.barrier.Len())
		s.barrier.Open()
	}
}

// needsStripe reports whether a command may access the keyspace.
func needsStripe(cmd *command.Command) bool {
	if cmd.Is(command.AllowBusy) {
		return cmd.Group == "transactions" && cmd.HasKeys() // WATCH
	}
	return cmd.Group != "connection" && cmd.Group != "pubsub"
}

// avoidsReserved reports whether a command needs none of the reserved stripes.
func (s *Scheduler) avoidsReserved(c Client, cmd *command.Command, args [][]byte) bool {
	if !s.Active() {
		return true
	}
	if s.reserved.all.Load() != 0 || s.needsAll(c, cmd, args) {
		return false
	}
	if cmd.Group == "scripting" && s.queued.Load() != 0 {
		return false // new scripts would starve the clients that wait for all scripts to end
	}
	for _, key := range cmd.KeysOf(args, nil) {
		if s.reserved.stripes[s.ks.StripeOf(0, key)].Load() != 0 {
			return false
		}
	}
	return true
}

// needsAll reports whether a command may need stripes other than those of its keys.
func (s *Scheduler) needsAll(c Client, cmd *command.Command, args [][]byte) bool {
	switch {
	case s.o.Engine.Waiting(), s.ks.Bounded():
		return true
	case cmd.Group == "scripting":
		return !s.declaresKeys(c, cmd, args)
	}
	return c.IsLocal(cmd) || !cmd.HasKeys() || cmd.Flags&(command.AllKeys|command.AtOnce) != 0
}
