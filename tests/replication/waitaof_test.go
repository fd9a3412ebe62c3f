package replication

import (
	"fmt"
	"testing"

	"github.com/cachedserver/cached/internal/test/port"
	"github.com/cachedserver/cached/tests/internal/harness"
)

func TestWaitAOFCountsOnlyReplicasWithAnAppendOnlyFile(t *testing.T) {
	t.Parallel()
	master, c := harness.StartCached(t, "--appendonly", "yes")
	for _, tc := range []struct{ appendOnly, timeout, want string }{{"no", "50", "[1 0]"}, {"yes", "60000", "[1 1]"}} {
		_, replica := harness.StartCached(t, "--appendonly", tc.appendOnly, "--appendfsync", "no", "--replicaof", "127.0.0.1 "+port.Of(master.Addr))
		linked(t, replica)

		harness.Must(t, c, "SET", "k", "v")
		if got := fmt.Sprint(harness.Must(t, c, "WAITAOF", "1", "1", tc.timeout)); got != tc.want {
			t.Errorf("with appendonly %s on the replica, WAITAOF returned %s, want %s", tc.appendOnly, got, tc.want)
		}
	}
}
