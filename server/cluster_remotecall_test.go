package server

import (
	"strings"
	"testing"

	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/network"
)

// TestAShippedTransactionGivesNoGuardBack: its guards were taken for a session of another
// node, which may send it again; one given back too often leaves another session's guard
// without anybody who notes what is modified.
func TestAShippedTransactionGivesNoGuardBack(t *testing.T) {
	srv := start(t)
	m := &clusterMode{srv: srv} // the call needs no other node
	g := srv.engine.Watch(srv.ks.View(), 1, []byte("k"))
	cmd, err := srv.table.Resolve([][]byte{[]byte("SET"), []byte("k"), []byte("v")})
	if err != nil {
		t.Fatal(err)
	}
	s := srv.newSession(network.Detached(0))
	s.identity.Store(&identity{user: srv.auth.Users().Lookup("default")})
	body := m.session(s).pack(&engine.Batch{Guards: []engine.Guard{g}}, []request.Call{{Cmd: cmd, Args: [][]byte{[]byte("SET"), []byte("k"), []byte("v")}}}, remoteExec)
	for i, want := range []string{"+OK", "*-1"} { // the second finds the key modified by the first
		reply, err := m.serveRemoteCall(body, 0, 1, uint64(i+1))
		if err != nil || !strings.Contains(string(reply), want) {
			t.Errorf("run %d: %q, %v", i, reply, err)
		}
		if n := srv.engine.Guards(); n != 1 {
			t.Errorf("%d guards are left after run %d, of one", n, i)
		}
	}
}

func TestRejectedRemoteCallNamesTheCause(t *testing.T) {
	m := &clusterMode{srv: build(t)}
	for body, want := range map[string]string{
		"\x00\x02\x00\x03bob":     `ACL user "bob" does not exist on the node that holds the keys`,
		"\x00\x02\x63\x07default": "database 99 does not exist on the node that holds the keys",
		"\x00\x02\x00\x07def":     errRemoteCall.Error(),
	} {
		if _, err := m.serveRemoteCall([]byte(body), 0, 1, 1); err == nil || err.Error() != want {
			t.Errorf("%q: got %v, want %s", body, err, want)
		}
	}
}
