package shard_test

import (
	"testing"
	"testing/synctest"
)

// The fake cluster cannot copy values between partitions, so PFCOUNT succeeds only in place.
func TestPFCountUsesLocalOperandsInPlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, keys := newOneLeader(t)
		f.client(0).do("PFADD", keys[1], "a", "b")
		f.client(0).do("PFADD", keys[2], "b", "c")
		if got := f.exec(1, "PFCOUNT "+keys[1]+" "+keys[2]); got != "*1 :3" {
			t.Errorf("got %s, want 3", got)
		}
	})
}
