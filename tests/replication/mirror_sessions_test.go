package replication

import (
	"errors"
	"testing"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

func TestSessionsInTwoMirroredRegionsNeedNoOption(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	regions := []*testcluster.InProcess{lone(t), lone(t)}
	var wires []*harness.Wire
	var stores []*client.Sessions[string]
	var tokens []string
	for i, region := range regions {
		// The first mirror omits the sessions, so both sign-ins happen before either has arrived.
		w := harness.DialWire(t, region.Nodes[0].Addr())
		harness.Expect(t, w, "MIRROR ADD m "+regions[1-i].Nodes[0].Addr()+" PREFIX other:", "OK")
		c, err := client.Dial(t.Context(), "redis://"+region.Nodes[0].Addr())
		must(err)
		defer c.Close()
		store := client.NewSessions(c, "session", client.Text(), client.SessionPolicy{})
		token, err := store.Start(t.Context(), "ann", "")
		must(err)
		wires, stores, tokens = append(wires, w), append(stores, store), append(tokens, token)
	}
	for i, w := range wires {
		harness.Expect(t, w, "MIRROR ADD sessions "+regions[1-i].Nodes[0].Addr()+" PREFIX session:", "OK")
	}

	everywhere := func(want error) bool {
		for _, store := range stores {
			for _, token := range tokens {
				if _, err := store.Get(t.Context(), token); !errors.Is(err, want) {
					return false
				}
			}
		}
		return true
	}
	regions[0].Await("both sessions work in both regions", func() bool { return everywhere(nil) })
	must(stores[1].EndAll(t.Context(), "ann"))
	regions[0].Await("both sessions have ended", func() bool { return everywhere(client.ErrNotFound) })
}
