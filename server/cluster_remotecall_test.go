package server

import (
	"strings"
	"testing"

	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/network"
)

// TestAShippedTransactionGivesNoGuardBack: its guards were taken for a session of another
// node, which may send it again; one given back too often leaves another session's guard
// without anybody who notes what is modified.
func TestAShippedTransactionGivesNoGuardBack(t *testing.T) {
	srv := start(t)
	g := srv.engine.Watch(srv.ks.View(), 1, []byte("k"))
	cmd, err := srv.table.Resolve([][]byte{[]byte("SET"), []byte("k"), []byte("v")})
	if err != nil {
		t.Fatal(err)
	}
	s := srv.newSession(network.Detached(0))
	s.identity.Store(&identity{user: srv.auth.Users().Lookup("default")})
	body := s.pack([]engine.Guard{g}, []queued{{cmd, [][]byte{[]byte("SET"), []byte("k"), []byte("v")}}}, true)
	for i, want := range []string{"+OK", "*-1"} { // the second finds the key modified by the first
		reply, err := srv.serveRemoteCall(body, 0, 1, uint64(i+1))
		if err != nil || !strings.Contains(string(reply), want) {
			t.Errorf("run %d: %q, %v", i, reply, err)
		}
		if n := srv.engine.Guards(); n != 1 {
			t.Errorf("%d guards are left after run %d, of one", n, i)
		}
	}
}
