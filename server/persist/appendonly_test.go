package persist

import (
	"context"
	"testing"
	"time"
)

func TestFlushConfirmsOnlyWhatARestartLoads(t *testing.T) {
	dir := t.TempDir()
	r := newRig(t, dir, "--save", "")
	r.run("SET before 1")

	// Another snapshot is in progress, so the log's first one has to wait.
	r.disk.current = &Snapshot{}
	if err := r.disk.SetAppendOnly(true); err != nil {
		t.Fatal(err)
	}
	r.run("SET after 1")
	ctx, cancel := context.WithTimeout(t.Context(), 3*snapshotPoll)
	defer cancel()
	never := func() bool { return false }
	if r.disk.Flush() || r.disk.AwaitFlush(ctx, never) || r.disk.AwaitFlush(t.Context(), func() bool { return true }) {
		t.Error("a log without its snapshot was confirmed")
	}

	r.disk.current = nil
	r.disk.Tick(time.Now())
	if !r.disk.AwaitFlush(t.Context(), never) {
		t.Fatal("the complete log was not confirmed")
	}

	// The first node has not closed its files, as after a crash.
	restarted := newRig(t, dir, "--save", "", "--appendonly", "yes")
	restarted.recover()
	restarted.expect("EXISTS before after", ":2")
	restarted.close(false)
	r.close(false)
}
