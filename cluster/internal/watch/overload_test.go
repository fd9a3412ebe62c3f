package watch

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/cluster/health"
	"github.com/cachedserver/cached/cluster/internal/local"
	"github.com/cachedserver/cached/cluster/overload"
)

func TestPeerOverloadIsRememberedForAWindow(t *testing.T) {
	m, _ := decodeHealthMessage((&healthMessage{Overload: overload.Scripts}).encode())
	w := testWatcher(t, local.Options{})
	w.noteHealth(0, "b", m)
	if fresh, old := w.overloads.of(health.Window, "b"), w.overloads.of(health.Window+1, "b"); fresh != overload.Scripts || old != overload.None {
		t.Errorf("got %q and then %q", fresh, old)
	}
}

type fixedOverload overload.Source

func (f fixedOverload) Overload() overload.Source { return overload.Source(f) }

func (f fixedOverload) Shortage() overload.Source { return overload.Source(f) }

func TestLogDoesNotBlameDiskOrClockForCPUShortage(t *testing.T) {
	var log bytes.Buffer
	w := testWatcher(t, local.Options{Logger: slog.New(slog.NewTextHandler(&log, nil)), CPUWatcher: fixedOverload(overload.Handshakes)})
	log.Reset()
	w.options.Clock.Update(clock.Alone)
	w.logHealth(health.State{}, health.State{Cause: health.DiskHung, Demoted: true})
	w.logUnchecked(clock.Status{})
	if text := log.String(); strings.Count(text, "tls-handshakes") != 3 || strings.Contains(text, "disk") || strings.Contains(text, "clock") {
		t.Errorf("the log is:\n%s", text)
	}
}
