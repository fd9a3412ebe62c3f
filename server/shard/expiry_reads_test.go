package shard_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/engine"
)

// expiringCall is a call on one key or field. Its times are Unix milliseconds.
type expiringCall struct {
	kind         string
	deadline     int64
	begun, ended int64
}

// expiringState is a deadline, and the earliest time at which the last call can have run.
type expiringState struct{ deadline, now int64 }

// expiringModel says that each call runs at some time between its start and its end, and that time never
// goes back. The output of a call is whether it found the data.
var expiringModel = porcupine.Model{
	Init: func() any { return expiringState{} },
	Step: func(state, input, output any) (bool, any) {
		s, c, found := state.(expiringState), input.(expiringCall), output.(bool)
		if s.now = max(s.now, c.begun); !found {
			s.now = max(s.now, s.deadline+1)
		}
		possible := s.now <= c.ended && found == (s.now <= s.deadline)
		if c.kind == "create" && !found || c.kind == "renew" && found {
			s.deadline = c.deadline
		}
		return possible, s
	},
}

// expiringCommand is a command line in which @ stands for the deadline, and its reply if the data exists.
type expiringCommand struct{ kind, line, found string }

func recordExpiringHistory(f *fake, commands []expiringCommand) (history []porcupine.Operation) {
	var mu sync.Mutex
	var order atomic.Int64
	var clients sync.WaitGroup
	for i := range 4 {
		clients.Go(func() {
			c, random := f.client(i%3), rand.New(rand.NewPCG(1, uint64(i)))
			for range 300 {
				time.Sleep(time.Duration(random.IntN(12_000)) * time.Microsecond)
				cmd, now := commands[random.IntN(len(commands))], time.Now().UnixMilli()
				call, begun := expiringCall{kind: cmd.kind, begun: now, deadline: now + 15}, order.Add(1)
				reply := c.look(strings.ReplaceAll(cmd.line, "@", fmt.Sprint(call.deadline)))
				call.ended = time.Now().UnixMilli()
				mu.Lock()
				history = append(history, porcupine.Operation{Input: call, Output: reply == cmd.found, Call: begun, Return: order.Add(1)})
				mu.Unlock()
			}
		})
	}
	clients.Wait()
	return history
}

func TestExpiryIsLinearizable(t *testing.T) {
	for name, commands := range map[string][]expiringCommand{
		"key": {
			{"create", "SET k v NX PXAT @", "$-1"}, {"renew", "PEXPIREAT k @", ":1"},
			{"read", "GET k", "$1 v"}, {"read", "EXISTS k other", ":1"}, {"read", "KEYS k", "*1 $1 k"},
		},
		"field": {
			{"create", "HSETEX h FNX PXAT @ FIELDS 1 f v", ":0"}, {"renew", "HPEXPIREAT h @ FIELDS 1 f", "*1 :1"},
			{"read", "HGET h f", "$1 v"}, {"read", "HEXISTS h f", ":1"},
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeOf(t, 3, 4, 3*time.Millisecond, 0)
			f.client(0).do("HSET h lasting v")
			if !porcupine.CheckOperations(expiringModel, recordExpiringHistory(f, commands)) {
				t.Errorf("the history of the %s is not linearizable", name)
			}
		})
	}
}

func TestAnExpiredKeyStaysExpiredUnderALeaderWhoseClockIsBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeOf(t, 3, 1, time.Millisecond, 0)
		f.nodes[1].clock.Advance(-400 * time.Millisecond)
		f.client(0).do("SET k v PX 5")
		time.Sleep(10 * time.Millisecond)
		expectNear(t, f.client(0), "TTL k", -2)
		f.move(0, 1)
		expectNear(t, f.client(1), "TTL k", -2)
	})
}

func TestAnExpiryThatATransactionSawSurvivesALeaderChange(t *testing.T) {
	k := keysAmong(2, 2)
	for _, commands := range []string{"SCARD $1", "DEL $1", "SPOP $1", "SCARD $0,SCARD $1", "SUNION $0 $1"} {
		for leader := range 2 {
			synctest.Test(t, func(t *testing.T) {
				f := newFakeOf(t, 3, 2, time.Millisecond, 0).servesExec()
				f.move(1, leader)
				f.nodes[2].clock.Advance(-400 * time.Millisecond)
				f.client(0).do("SADD", k[1], "member")
				f.client(0).do("PEXPIRE", k[1], "5")
				time.Sleep(10 * time.Millisecond)
				f.client(0).do("SET", "{"+k[0]+"}other", "v") // only partition 0 has committed a later time
				got := f.exec(0, strings.Split(strings.NewReplacer("$0", k[0], "$1", k[1]).Replace(commands), ",")...)
				f.move(1, 2)
				if after := f.client(2).do("EXISTS", k[1]); got[0] != '*' || after != ":0" {
					t.Errorf("leader %d: %s returns %q, and then EXISTS returns %s", leader, commands, got, after)
				}
			})
		}
	}
}

func TestFullDisksHideOnlyTheExpiryOfKeysThatMayBeRenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeOf(t, 3, 1, 0, 0).servesExec()
		for _, key := range []string{"renewed", "replaced", "other"} {
			f.client(0).do("SET " + key + " v PX 500")
		}
		f.holdLog(0, time.Minute)
		go f.client(0).do("PERSIST renewed")
		go f.client(0).do("SET replaced w EX 100")
		time.Sleep(10 * time.Millisecond)
		f.disksFull.Store(true)
		time.Sleep(time.Second)
		for key, want := range map[string]string{"renewed": "-MISCONF", "replaced": "$-1", "other": "$-1"} {
			for _, got := range []string{f.client(0).do("GET", key), f.client(1).do("GET", key), f.exec(1, "GET "+key)} {
				if !strings.Contains(got, want) {
					t.Errorf("GET %s returns %q, want %s", key, got, want)
				}
			}
		}
		f.disksFull.Store(false)
		time.Sleep(time.Minute)
		expectNear(t, f.client(1), "TTL renewed", -1)
	})
}

func TestReadOfAnExpiredKeyNamesAFullLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeOf(t, 3, 1, 0, 0)
		f.client(0).do("SET k v PX 5")
		f.nodes[0].full.Store(true)
		time.Sleep(10 * time.Millisecond)
		if got := f.client(1).do("GET k"); !strings.HasPrefix(got, "-TRYAGAIN The replication log") {
			t.Errorf("GET returns %q", got)
		}
	})
}

func TestReadOfAnExpiredKeyGetsBusyBehindALongScript(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeOf(t, 3, 1, 0, 0)
		f.busy.Store(int64(time.Second))
		f.client(0).do("SET k v PX 5")
		f.holdLog(0, 500*time.Millisecond)
		leader := f.leader(0)
		leader.log.ProposeIn(0, "SET", "other", "v") // the script waits for it, so the read finds the gate open
		time.Sleep(time.Millisecond)
		go leader.log.Transact(&engine.Batch{DB: leader.ks.View(), All: true, MayRunLong: true, Out: new(protocol.Writer),
			Body: func(*engine.Tx) { time.Sleep(2 * time.Second) }})
		time.Sleep(10 * time.Millisecond)
		if got := f.client(1).look("GET k"); got != "-"+string(protocol.ErrBusy) {
			t.Errorf("GET returns %q", got)
		}
		time.Sleep(3 * time.Second)
	})
}
