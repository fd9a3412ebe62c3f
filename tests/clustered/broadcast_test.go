package clustered

import (
	"slices"
	"strings"
	"testing"

	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

func dialMasters(t *testing.T, c *testcluster.InProcess) (masters []*harness.Wire) {
	for _, n := range c.Nodes {
		masters = append(masters, harness.DialWire(t, n.AddrCluster()))
	}
	return masters
}

func broadcastsSucceedOnEveryMaster(t *testing.T, c *testcluster.InProcess) {
	const library = "#!lua name=shop\nredis.register_function('answer', function() return 42 end)"
	masters, plain := dialMasters(t, c), harness.DialWire(t, c.Nodes[0].Addr())
	for _, batchSize := range []int{1, len(masters)} { // sequentially, then concurrently
		broadcast := func(want string, words ...string) {
			t.Helper()
			for batch := range slices.Chunk(masters, batchSize) {
				for _, w := range batch {
					w.Send(words...)
				}
				for _, w := range batch {
					if got := w.Reply(t); !strings.HasPrefix(got, want) {
						t.Fatalf("%q on %d masters at a time: got %s, want %s", words, batchSize, got, want)
					}
				}
			}
		}
		refused := func(w *harness.Wire, want string, words ...string) {
			t.Helper()
			if got := w.DoArgs(t, words...); got != "(error) ERR "+want {
				t.Errorf("%q: got %s, want the error %q", words, got, want)
			}
		}
		broadcast(`"shop"`, "FUNCTION", "LOAD", library)
		broadcast("(integer) 42", "FCALL", "answer", "0")
		dump := string(plain.Call(t, "FUNCTION", "DUMP").Str)
		refused(plain, "Library 'shop' already exists", "FUNCTION", "LOAD", library)
		refused(plain, "Library shop already exists", "FUNCTION", "RESTORE", dump)

		broadcast("OK", "FUNCTION", "DELETE", "shop")
		broadcast("(error) ERR Function not found", "FCALL", "answer", "0")
		refused(plain, "Library not found", "FUNCTION", "DELETE", "shop")

		broadcast("OK", "FUNCTION", "RESTORE", dump)
		broadcast("(integer) 42", "FCALL", "answer", "0")
		refused(masters[1], "Library 'shop' already exists", "FUNCTION", "LOAD", library+" -- different code")
		plain.DoArgs(t, "FUNCTION", "LOAD", "REPLACE", library+" -- different code")
		refused(masters[0], "Library shop already exists", "FUNCTION", "RESTORE", dump)
		broadcast("OK", "FUNCTION", "FLUSH")
		if batchSize == 1 {
			continue // the remaining commands are idempotent, so only a conflict could fail them
		}
		broadcast(`"e0e1f9fabfc9d4800c877a703b823ac0578ff8db"`, "SCRIPT", "LOAD", "return 1")
		broadcast("OK", "SCRIPT", "FLUSH")
		broadcast("OK", "ACL", "SETUSER", "shop", "on", "resetpass", ">secret", "~shop:*", "+get")
		broadcast("(integer) ", "ACL", "DELUSER", "shop")
		broadcast("OK", "CONFIG", "SET", "notify-keyspace-events", "")
	}
}
