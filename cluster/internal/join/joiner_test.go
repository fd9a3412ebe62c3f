package join

import (
	"log/slog"
	"testing"

	"github.com/cachedserver/cached/cluster/internal/local"
	"github.com/cachedserver/cached/cluster/internal/metagroup"
	"github.com/cachedserver/cached/cluster/internal/peers"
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

// testJoiner returns a joiner without a bus and without replicas.
func testJoiner(t *testing.T, o local.Options) *Joiner {
	t.Helper()
	p := testProcess(t, o)
	metadata := metagroup.New(p, nil)
	return New(p, metadata, peers.New(p, metadata, nil), nil)
}
