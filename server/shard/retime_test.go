package shard_test

import (
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/cluster/clock"
	"github.com/cachedserver/cached/server/shard/wire"
)

const day = 24 * time.Hour

// stepClocks puts all wall clocks ahead of the true time, and returns when the nodes have stepped.
func (f *fake) stepClocks(ahead time.Duration) {
	f.wall.Store(int64(ahead))
	time.Sleep(time.Microsecond) // so that no tick runs between the step and the caller's next action
	for settled := false; !settled; {
		time.Sleep(time.Second)
		for _, n := range f.nodes {
			n.clock.Update(clock.Alone)
			settled = n.clock.Status().Settled
		}
	}
}

// hearOf gives a clock the time of a peer. While the two differ, the node logs no retime entry.
func hearOf(c *clock.Clock, at time.Time) {
	c.Observe("peer", time.Now(), clock.Reading{Wall: c.Now(), Time: at})
	c.Update(clock.Alone)
}

// newTimed returns a cluster with checked clocks, and a key of each partition.
func newTimed(t *testing.T) (*fake, []string) {
	f, keys := newOneLeader(t)
	f.stepClocks(0)
	return f, keys
}

// pushIntoFuture logs an entry as a leader of an earlier release does when its clock is ahead.
func (f *fake) pushIntoFuture(p int, by time.Duration) {
	e := wire.Entry{Version: 3, Kind: wire.KindTick, Now: time.Now().Add(by).UnixMilli()}
	f.leader(p).Propose(p, e.AppendHead(nil), func(error) {})
	time.Sleep(10 * time.Millisecond)
}

func expectNear(t *testing.T, c *client, command string, want int) {
	t.Helper()
	reply := c.do(command)
	got, err := strconv.Atoi(reply[strings.LastIndexByte(reply, ':')+1:])
	if err != nil || got > want || got < want-30 || want < 0 && got != want {
		t.Errorf("%s: got %s, want %d or slightly less", command, reply, want)
	}
}

// checkExpiry checks relative and absolute TTLs of a new key by the nodes' wall clock.
func checkExpiry(t *testing.T, f *fake, key string) {
	t.Helper()
	c := f.client(1)
	c.do("SET", key, "v", "EXAT", fmt.Sprint(time.Now().Add(time.Duration(f.wall.Load())).Unix()+300))
	expectNear(t, c, "TTL "+key, 300)
	c.do("SET", key, "v", "PX", "1000")
	time.Sleep(1100 * time.Millisecond)
	expectNear(t, c, "TTL "+key, -2)
}

func TestAPartitionInTheFutureIsRepairedOnceClocksAreChecked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, keys := newOneLeader(t)
		c, tag := f.client(0), "{"+keys[0]+"}"
		c.do("SET", tag+"expired", "v", "EX", "3600")
		f.pushIntoFuture(0, day)
		c.do("SET", tag+"plain", "v")
		c.do("SET", tag+"session", "v", "EX", "1800")
		c.do("HSET", tag+"hash", "short", "v", "kept", "v")
		c.do("HEXPIRE", tag+"hash", "600", "FIELDS", "1", "short")
		time.Sleep(time.Second)
		for _, n := range f.nodes {
			if got := n.log.TimeAhead(0); got < day-time.Minute {
				t.Errorf("with unchecked clocks, node %s reports that the partition is ahead by %s", n.id, got)
			}
		}

		f.stepClocks(0)
		time.Sleep(time.Second)
		for leader, n := range f.nodes {
			f.move(0, leader)
			if got := n.log.TimeAhead(0); got != 0 {
				t.Errorf("node %s reports that the partition is ahead by %s", n.id, got)
			}
			expectNear(t, c, "TTL "+tag+"expired", -2)
			expectNear(t, c, "TTL "+tag+"plain", -1)
			expectNear(t, c, "TTL "+tag+"session", 1800)
			expectNear(t, c, "HTTL "+tag+"hash FIELDS 1 short", 600)
			checkExpiry(t, f, tag+"new")
		}
		checkReplicasEqual(t, f)
	})
}

func TestTransactionsDoNotSpreadAFutureTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, keys := newOneLeader(t)
		f.client(0).do("SET", keys[1], "v", "EX", "1800")
		f.pushIntoFuture(0, day)
		if got := f.exec(0, "SET "+keys[0]+" v", "APPEND "+keys[1]+" v"); got != "*2 +OK :2" {
			t.Errorf("the transaction returned %s", got)
		}
		if got := f.nodes[0].log.TimeAhead(1); got != 0 {
			t.Errorf("the other partition is ahead by %s", got)
		}
	})
}

func TestKeysKeepTheirTTLsWhileClocksStepBackAndReturn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, keys := newTimed(t)
		var stop atomic.Bool
		var load sync.WaitGroup
		for i, key := range keys[:3] {
			session, lock, other := "{"+key+"}session", "{"+key+"}lock", keys[(i+1)%3]
			f.client(0).do("SET", session, "0", "EX", "1800")
			load.Go(func() {
				c := f.client(i)
				for n := 1; !stop.Load(); n += 2 {
					c.look("SET", lock, "v", "PX", "50")
					c.look("INCR", session)
					if got, want := f.exec(0, "INCR "+session, "SET "+other+" v"), fmt.Sprintf("*2 :%d +OK", n+1); got != want {
						t.Errorf("got %s, want %s", got, want)
						return
					}
					time.Sleep(55 * time.Millisecond)
					if got := c.look("EXISTS", lock); got != ":0" {
						t.Errorf("an expired lock is visible: %s", got)
						return
					}
				}
			})
		}
		idle := "{" + keys[3] + "}session"
		f.client(0).do("SET", idle, "v", "EX", "1800")
		for _, ahead := range []time.Duration{-time.Hour, 0} {
			f.stepClocks(ahead)
			time.Sleep(time.Second)
			for _, key := range keys {
				expectNear(t, f.client(0), "TTL {"+key+"}session", 1800)
			}
			checkExpiry(t, f, keys[3])
		}
		stop.Store(true)
		load.Wait()

		f.stepClocks(time.Hour) // this step undoes nothing, so the time has passed
		expectNear(t, f.client(0), "TTL "+idle, -2)
		checkReplicasEqual(t, f)
	})
}

func TestBlockedCallsTimeOutAcrossABackwardStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, keys := newTimed(t)
		var step sync.WaitGroup
		step.Go(func() { f.stepClocks(-time.Hour) })
		began := time.Now()
		got := f.client(0).look("BLPOP", keys[0], "10")
		if took := time.Since(began); got != "*-1" || took.Round(time.Second) != 10*time.Second {
			t.Errorf("BLPOP returned %s after %s", got, took)
		}
		step.Wait()
	})
}

func TestAnIdlePartitionKeepsItsTimeIfTheLeaderChangesDuringAStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, keys := newTimed(t)
		f.client(0).do("SET", keys[0], "v", "EX", "1800")
		time.Sleep(10 * time.Minute) // the last entry is older than the step is large
		f.stepClocks(-5 * time.Minute)
		hearOf(f.nodes[0].clock, time.Now()) // so the first leader logs no retime entry
		time.Sleep(200 * time.Millisecond)
		f.move(0, 1)
		time.Sleep(time.Second)
		expectNear(t, f.client(1), "TTL "+keys[0], 1200)
	})
}

func TestRenameKeepsTheTTLWhileOnlyOnePartitionIsRetimed(t *testing.T) {
	for _, c := range []struct{ late, from, to int }{{0, 0, 1}, {0, 1, 0}, {1, 0, 1}, {1, 1, 0}} {
		synctest.Test(t, func(t *testing.T) {
			f, keys := newTimed(t)
			f.move(1, 1)
			f.client(0).do("SET", keys[c.from], "v", "EX", "600")
			f.stepClocks(-time.Hour)
			late := f.nodes[c.late].clock
			hearOf(late, time.Now()) // a reading from before the step delays this node's retime entries
			time.Sleep(200 * time.Millisecond)
			time.AfterFunc(100*time.Millisecond, func() { hearOf(late, late.Now()) })
			if got := f.exec(0, "RENAME "+keys[c.from]+" "+keys[c.to]); got != "*1 +OK" {
				t.Errorf("%+v: RENAME returned %s", c, got)
			}
			time.Sleep(time.Second)
			expectNear(t, f.client(0), "TTL "+keys[c.to], 600)
		})
	}
}
