package pause

import (
	"testing"
	"time"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/admit"
)

type waiter struct{ resumed int }

func (w *waiter) wake(s admit.State) {
	if s == admit.Granted {
		w.resumed++
	}
}

func TestBeginNeverReducesAPause(t *testing.T) {
	var g Gate
	defer g.End()
	now := time.Now()
	g.Begin(now, time.Hour, false)
	if g.Holds(command.Read, now) || !g.Holds(command.Write, now) {
		t.Error("a write pause must hold writes only")
	}
	g.Begin(now, time.Minute, true)
	g.Begin(now, time.Minute, false)
	if !g.Holds(command.Read, now.Add(59*time.Minute)) {
		t.Error("a later pause shortened or narrowed the running one")
	}
	if g.Active(now.Add(time.Hour)) {
		t.Error("the pause outlasts its deadline")
	}
}

func TestEndResumesEachWaiterOnce(t *testing.T) {
	var g Gate
	var paused, closed, late waiter
	g.Begin(time.Now(), time.Hour, true)
	g.Wait(paused.wake)
	g.Wait(closed.wake).Cancel()
	g.End()
	g.Wait(late.wake)
	g.End()
	if paused.resumed != 1 || closed.resumed != 0 || late.resumed != 1 || g.On() || g.Len() != 0 {
		t.Errorf("resumed: paused %d, closed %d, late %d; want 1, 0, 1", paused.resumed, closed.resumed, late.resumed)
	}
}
