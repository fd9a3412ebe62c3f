package hotkeys

import (
	"strings"
	"testing"

	"github.com/cachedserver/cached/server/internal/admin/admintest"
)

func TestSessionLifecycle(t *testing.T) {
	tracker := New(false)
	for _, c := range [][2]string{
		{"HOTKEYS GET", "*0"},
		{"HOTKEYS STOP", "$-1"},
		{"HOTKEYS START METRICS 2 CPU", "-" + string(errMetricsNamed)},
		{"HOTKEYS START METRICS 1 CPU SLOTS 1 5", "-" + string(errNoSlots)},
		{"HOTKEYS START METRICS 1 CPU", "+OK"},
		{"HOTKEYS START METRICS 1 NET", "-" + string(errStarted)},
		{"HOTKEYS RESET", "-" + string(errRunning)},
		{"HOTKEYS STOP", "+OK"},
		{"HOTKEYS RESET", "+OK"},
	} {
		if got := admintest.Run(t, Commands(), tracker, c[0]); got != c[1] {
			t.Errorf("%s = %q, want %q", c[0], got, c[1])
		}
	}
	if tracker.Session() != nil {
		t.Error("RESET kept the session")
	}
}

func TestSelectedSlotsAreReportedAsRanges(t *testing.T) {
	tracker := New(true)
	admintest.Run(t, Commands(), tracker, "HOTKEYS START METRICS 1 NET SLOTS 3 9 2 1")
	got := admintest.Run(t, Commands(), tracker, "HOTKEYS GET")
	if want := "selected-slots *2 *2 :1 :2 *1 :9 "; !strings.Contains(got, want) {
		t.Errorf("HOTKEYS GET = %q, want it to contain %q", got, want)
	}
}
