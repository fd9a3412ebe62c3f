package shard_test

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestKeyCountsDoNotWaitForLeadersDuringRecovery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t, 3, 0)
		f.client(0).atomically("SET k v")
		for p := range parts {
			f.move(p, 1)
		}
		f.nodes[1].deaf.Store(true)
		for _, recovering := range []bool{false, true} {
			f.recovering.Store(recovering)
			began := time.Now()
			keys := f.nodes[0].log.Databases("")[0].Keys
			if waited := time.Since(began) > time.Second; keys != 1 || waited == recovering {
				t.Errorf("recovering %v: counted %d keys in %v", recovering, keys, time.Since(began))
			}
		}
	})
}
