package control

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cluster/meta"
)

// TestWaitingLearnersAreLoggedOnce: the log tells it when it begins, changes and ends; not at
// each of the plans, of which there is one a second.
func TestWaitingLearnersAreLoggedOnce(t *testing.T) {
	var out bytes.Buffer
	log, held := slog.New(slog.NewTextHandler(&out, nil)), votelessLog{}
	clock := time.Now()
	lines := func() int { return strings.Count(out.String(), "\n") }
	for i, x := range []struct {
		voters []meta.NodeID
		lines  int
	}{{nil, 0}, {[]meta.NodeID{"c"}, 1}, {[]meta.NodeID{"c"}, 1}, {[]meta.NodeID{"c", "b"}, 2}, {nil, 3}, {nil, 3}} {
		now := votelessReplicas{}
		if x.voters != nil {
			now.note(0, "d", x.voters)
			now.note(1, "d", x.voters)
		}
		held.tell(log, now, clock)
		clock = clock.Add(votelessGrace)
		if held.tell(log, now, clock); lines() != x.lines {
			t.Errorf("after plan %d: %d lines, want %d: %s", i, lines(), x.lines, out.String())
		}
	}
	if !strings.Contains(out.String(), `copies=2 who="replicas on d are waiting for b, c"`) {
		t.Errorf("the log: %s", out.String())
	}
}

func TestBlockedPromotionIsLoggedOnlyIfItLasts(t *testing.T) {
	var out strings.Builder
	var held votelessLog
	log, now := slog.New(slog.NewTextHandler(&out, nil)), time.Now()
	for i, step := range []struct {
		after time.Duration
		voter meta.NodeID // unreachable
		want  string
	}{
		{0, "a", ""},
		{time.Second, "", ""},
		{votelessGrace, "a", ""},
		{votelessGrace - 1, "a", ""},
		{1, "a", "replicas on c are waiting for a"},
		{time.Second, "a", ""},
		{time.Second, "b", ""},
		{time.Second, "", "resumed adding replicas"},
	} {
		waits := votelessReplicas{}
		if step.voter != "" {
			waits.note(0, "c", []meta.NodeID{step.voter})
		}
		out.Reset()
		now = now.Add(step.after)
		held.tell(log, waits, now)
		if got := out.String(); !strings.Contains(got, step.want) || step.want == "" && got != "" {
			t.Errorf("step %d logged %q, want %q", i, got, step.want)
		}
	}
}
