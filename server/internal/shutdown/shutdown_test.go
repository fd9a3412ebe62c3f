package shutdown

import (
	"bytes"
	"log/slog"
	"testing"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
)

// run runs a command line and returns the encoded reply.
func run(s *State, line string) string {
	var out protocol.Writer
	Handler{s}.shutDown(&engine.Call{Call: command.Call{Args: bytes.Fields([]byte(line)), Out: &out}})
	reply, _ := out.Bytes()
	return string(reply)
}

func requested(s *State) bool {
	select {
	case <-s.Done():
		return true
	default:
		return false
	}
}

func TestOnlyTheFirstRequestCounts(t *testing.T) {
	s := New(slog.New(slog.DiscardHandler))
	if reply := run(s, "SHUTDOWN NOSAVE FORCE") + run(s, "SHUTDOWN SAVE"); reply != "" {
		t.Errorf("got reply %q, want none", reply)
	}
	s.RequestNow()
	if !requested(s) || s.Saves(true) || !s.Forced() || s.Hurried() {
		t.Errorf("requested %v, saves %v, forced %v, hurried %v", requested(s), s.Saves(true), s.Forced(), s.Hurried())
	}
}

func TestRefusedCommandsRequestNothing(t *testing.T) {
	s := New(slog.New(slog.DiscardHandler))
	for _, line := range []string{"SHUTDOWN SAVE NOSAVE", "SHUTDOWN ABORT", "SHUTDOWN ABORT NOW", "SHUTDOWN SOON"} {
		if run(s, line) == "" || requested(s) {
			t.Errorf("%s was accepted", line)
		}
	}
}

func TestNowEndsADrainThatHasBegun(t *testing.T) {
	s := New(slog.New(slog.DiscardHandler))
	run(s, "SHUTDOWN SAVE")
	drain, cancel := s.UntilHurried(t.Context())
	defer cancel()
	run(s, "SHUTDOWN NOSAVE NOW FORCE")
	if <-drain.Done(); s.Saves(true) || !s.Forced() || !s.Hurried() {
		t.Errorf("saves %v, forced %v, hurried %v", s.Saves(true), s.Forced(), s.Hurried())
	}
}
