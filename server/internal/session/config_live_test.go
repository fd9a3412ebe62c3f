package session_test

import (
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
)

func TestChangingTheLimitAndThePolicyTogetherEvictsNothing(t *testing.T) {
	suite.Extended(t)
	for name, srv := range map[string]*Server{"standalone": start(t), "cluster": startWithProtocol(t, 0)} {
		t.Run(name, func(t *testing.T) {
			c := dial(t, srv)
			c.Expect("SET stored v", "OK")
			for i := 0; i < 100 && !t.Failed(); i++ {
				c.Expect("CONFIG SET maxmemory 1 maxmemory-policy noeviction", "OK", "DBSIZE", "(integer) 1")
				c.Expect("CONFIG SET maxmemory-policy allkeys-lru maxmemory 1gb", "OK", "DBSIZE", "(integer) 1")
			}
		})
	}
}
