package shard_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/cachedserver/cached/internal/test/suite"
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
		suite.Virtual(t, func(t *testing.T) {
			f := newFakeOf(t, 3, 4, 3*time.Millisecond, 0)
			f.client(0).do("HSET h lasting v")
			if !porcupine.CheckOperations(expiringModel, recordExpiringHistory(f, commands)) {
				t.Errorf("the history of the %s is not linearizable", name)
			}
		})
	}
}

func TestAnExpiredKeyStaysExpiredUnderALeaderWhoseClockIsBehind(t *testing.T) {
	suite.Virtual(t, func(t *testing.T) {
		f := newFakeOf(t, 3, 1, time.Millisecond, 0)
		f.nodes[1].clock.Advance(-400 * time.Millisecond)
		f.client(0).do("SET k v PX 5")
		time.Sleep(10 * time.Millisecond)
		expectNear(t, f.client(0), "TTL k", -2)
		f.move(0, 1)
		expectNear(t, f.client(1), "TTL k", -2)
	})
}
