package replication

import (
	"testing"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/port"
	"github.com/cachedserver/cached/tests/internal/harness"
)

func TestReplicaRetriesWithTheCurrentPassword(t *testing.T) {
	t.Parallel()
	master := peer.Run(t, peer.Redis(harness.RedisBinary(t), "--requirepass", "first", "--repl-diskless-sync-delay", "0"))
	theirs := dialAs(t, master, "first")
	_, c := harness.StartCached(t)
	harness.Must(t, c, "REPLICAOF", "127.0.0.1", port.Of(master.Addr))
	harness.Must(t, c, "CONFIG", "SET", "masterauth", "first")
	linked(t, c)

	harness.Must(t, theirs, "CONFIG", "SET", "requirepass", "second")
	harness.Must(t, c, "CONFIG", "SET", "masterauth", "second")
	harness.Must(t, theirs, "CLIENT", "KILL", "TYPE", "replica")
	harness.Must(t, theirs, "SET", "after", "rotation")
	caughtUp(t, theirs, c)
	if got := harness.Text(harness.Must(t, c, "GET", "after")); got != "rotation" {
		t.Errorf("GET after = %q", got)
	}
}
