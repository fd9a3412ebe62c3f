package replication

import (
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/port"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
)

// A replica that is restarted goes on where its snapshot stands, in the database that
// the master's stream had selected there, and keeps what the master prolonged meanwhile.
func TestARestartedReplicaGoesOnInTheSelectedDatabase(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	master := peer.Run(t, peer.Redis(harness.RedisBinary(t), "--repl-diskless-sync-delay", "0", "--repl-ping-replica-period", "1"))
	m := harness.Dial(t, master)
	harness.Must(t, m, "SELECT", "5")
	harness.Must(t, m, "SET", "n", "1")
	settings := []string{"--dir", t.TempDir(), "--save", "3600 1", "--replicaof", "127.0.0.1 " + port.Of(master.Addr)}
	first, f := harness.StartCached(t, settings...)
	linked(t, f)
	harness.Must(t, m, "INCR", "n") // selects database 5 in the stream
	harness.Must(t, m, "SET", "prolonged", "v", "PX", "3000")
	expires := time.Now().Add(3 * time.Second)
	caughtUp(t, m, f)
	if err := first.Stop(30 * time.Second); err != nil {
		t.Fatal(err)
	}
	if harness.Must(t, m, "PERSIST", "prolonged") != int64(1) {
		t.Skip("the machine is too slow: a key expired on the master before the replica had stopped")
	}
	harness.Must(t, m, "INCR", "n")
	time.Sleep(time.Until(expires))

	_, f = harness.StartCached(t, settings...)
	harness.AwaitLoaded(t, f)
	linked(t, f)
	harness.Must(t, m, "INCR", "n")
	caughtUp(t, m, f)
	if got := harness.InfoField(t, f, "replication", "cached_master_partial_syncs"); got != "1" {
		t.Errorf("the replica did not go on where it was: cached_master_partial_syncs:%s", got)
	}
	if keys := harness.Must(t, f, "DBSIZE"); keys != int64(0) {
		t.Errorf("%v keys in database 0", keys)
	}
	harness.Must(t, f, "SELECT", "5")
	for key, want := range map[string]string{"n": "4", "prolonged": "v"} {
		if got := harness.Text(harness.Must(t, f, "GET", key)); got != want {
			t.Errorf("%s: %q, want %q", key, got, want)
		}
	}
}

// A master that itself follows another does not select the database again for its own
// replicas.
func TestAReplicaOfAReplicaUsesTheSelectedDatabase(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	top := peer.Run(t, peer.Redis(harness.RedisBinary(t), "--repl-diskless-sync-delay", "0", "--repl-ping-replica-period", "1"))
	m := harness.Dial(t, top)
	middle := peer.Run(t, peer.Redis(harness.RedisBinary(t), "--replicaof", "127.0.0.1 "+port.Of(top.Addr), "--repl-diskless-sync-delay", "0"))
	linked(t, harness.Dial(t, middle))
	harness.Must(t, m, "SELECT", "5")
	harness.Must(t, m, "SET", "n", "1")
	caughtUp(t, m, harness.Dial(t, middle))
	_, f := harness.StartCached(t, "--replicaof", "127.0.0.1 "+port.Of(middle.Addr))
	linked(t, f)
	harness.Must(t, m, "INCR", "n")
	caughtUp(t, m, f)
	harness.Must(t, f, "SELECT", "5")
	if got := harness.Text(harness.Must(t, f, "GET", "n")); got != "2" {
		t.Errorf("n: %q, want 2", got)
	}
}
