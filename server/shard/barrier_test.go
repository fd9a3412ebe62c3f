package shard_test

import (
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestReadsTimeOutUnderALeaderWithoutAMajority(t *testing.T) {
	for _, lease := range []time.Duration{0, 50 * time.Millisecond} {
		for _, key := range []string{"changed", "expired"} {
			synctest.Test(t, func(t *testing.T) {
				f := newFakeOf(t, 3, 1, 0, 0).servesExec()
				f.client(0).do("SADD changed x")
				f.client(0).do("SET expired v PX 5")
				f.holdLog(0, 10*time.Second)
				var all sync.WaitGroup
				all.Go(func() { f.client(0).look("SPOP changed") })
				time.AfterFunc(5*time.Millisecond+lease, func() { f.nodes[0].cutOff.Store(true) })
				time.Sleep(10 * time.Millisecond)
				began := time.Now()
				check := func(kind, got string) {
					if took := time.Since(began); !strings.HasPrefix(got, "-CLUSTERDOWN") || took > 4200*time.Millisecond {
						t.Errorf("lease %v: a %s of the %s key returns %q after %v", lease, kind, key, got, took)
					}
				}
				for node := range 2 {
					all.Go(func() { check("read", f.client(node).look("EXISTS", key)) })
					all.Go(func() { check("transaction", f.exec(node, "EXISTS "+key)) })
				}
				all.Wait()
			})
		}
	}
}
