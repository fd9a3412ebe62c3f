package watch

import (
	"log/slog"
	"testing"

	"github.com/cachedserver/cached/cluster/internal/local"
	"github.com/cachedserver/cached/cluster/internal/metagroup"
)

// testProcess returns a process without a bus. Its machine must not be called.
func testProcess(t *testing.T, o local.Options) *local.Process {
	t.Helper()
	o.Machine = struct{ local.Machine }{}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	p, err := local.New(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.StopLoops)
	return p
}

// testWatcher returns a watcher without a bus and without replicas.
func testWatcher(t *testing.T, o local.Options) *Watcher {
	t.Helper()
	p := testProcess(t, o)
	return New(p, metagroup.New(p, nil), nil, nil)
}
