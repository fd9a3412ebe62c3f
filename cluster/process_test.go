package cluster

import (
	"log/slog"
	"testing"
)

// testProcess returns a process without a bus. Its machine must not be called.
func testProcess(t *testing.T, o Options) *process {
	t.Helper()
	o.Machine = struct{ Machine }{}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	p, err := newProcess(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.stopLoops)
	return p
}

// testJoiner returns a joiner without a bus and without replicas.
func testJoiner(t *testing.T, o Options) *joiner {
	t.Helper()
	p := testProcess(t, o)
	metadata := newMetadata(p, nil)
	return newJoiner(p, metadata, newDirectory(p, metadata, nil), nil)
}

// testWatcher returns a watcher without a bus and without replicas.
func testWatcher(t *testing.T, o Options) *watcher {
	t.Helper()
	p := testProcess(t, o)
	return newWatcher(p, newMetadata(p, nil), nil, nil)
}
