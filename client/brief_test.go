package client_test

import (
	"testing"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/client/cachetest"
)

func TestAHitTellsItsAgeHoweverItIsAnswered(t *testing.T) {
	srv := cachetest.NewServer(t)
	k := texts(srv.Client(), client.Policy{TTL: time.Hour})
	for _, v := range []string{"", "short", string(make([]byte, 40<<10))} {
		must(t, k.Put(timeout(t), "1", v))
		srv.Advance(90 * time.Second)
		found, meta, err := k.GetOrLoad(timeout(t), "1", never)
		got(t, found, meta, err, v, client.FromServer)
		if meta.Age < 90*time.Second || meta.Age > 100*time.Second {
			t.Errorf("age of %d bytes: %v, want 90 s", len(v), meta.Age)
		}
	}
}
