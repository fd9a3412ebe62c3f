package debugcmd

import (
	"testing"
	"time"

	"github.com/cachedserver/cached/server/internal/admin/admintest"
)

type switches struct{ cron, expiry, scripts bool }

func (s *switches) PauseCron(paused bool)   { s.cron = paused }
func (s *switches) PauseExpiry(paused bool) { s.expiry = paused }
func (s *switches) OpenScripts(open bool)   { s.scripts = open }

func TestSwitches(t *testing.T) {
	for line, want := range map[string]switches{
		"DEBUG PAUSE-CRON 1":               {cron: true},
		"DEBUG SET-ACTIVE-EXPIRE 0":        {expiry: true},
		"DEBUG SET-ACTIVE-EXPIRE 1":        {},
		"DEBUG SET-DISABLE-DENY-SCRIPTS 1": {scripts: true},
	} {
		var got switches
		if reply := admintest.Run(t, Commands(), Handler{Switches: &got}, line); reply != "+OK" || got != want {
			t.Errorf("%s: reply %q, switches %+v, want %+v", line, reply, got, want)
		}
	}
}

type shards struct{}

func (shards) CatchUp(time.Duration) bool { return true }

func TestReplies(t *testing.T) {
	closing := make(chan struct{})
	close(closing)
	for line, want := range map[string]string{
		"DEBUG SLEEP 3600":       "+OK", // shutdown interrupts it
		"DEBUG RELOAD":           "-" + string(errReloadInCluster),
		"DEBUG SEGFAULT":         "-" + string(errNoCrash),
		"DEBUG PROTOCOL Integer": ":12345",
		"DEBUG PROTOCOL push":    "-" + string(errPushProto),
	} {
		if got := admintest.Run(t, Commands(), Handler{Shards: shards{}, Closing: closing}, line); got != want {
			t.Errorf("%s = %q, want %q", line, got, want)
		}
	}
}
