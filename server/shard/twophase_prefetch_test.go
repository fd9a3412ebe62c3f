package shard_test

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/engine"
)

// getPrefetcher answers GET with the prefetched reply of the command that it names.
type getPrefetcher string

func (p getPrefetcher) Request(key []byte) [][]byte { return [][]byte{[]byte(p), key} }

func (getPrefetcher) Read(c *engine.Call, fetched []byte) []byte {
	if c.Cmd.Name != "GET" {
		return nil
	}
	return fetched
}

func TestPrefetchedReadsSaveMessagesAndStayCorrect(t *testing.T) {
	for _, c := range []struct {
		name, fetch, commands, want string
		messages, runs              int32
	}{
		{"reads", "GET", "GET GET GET", "$1 7 $1 7 $1 7", 1, 1},
		{"after a write", "GET", "GET INCR GET", "$1 7 :8 $1 8", 3, 1},
		{"after a deferred delete", "GET", "GET DEL GET", "$1 7 :1 $-1", 2, 1},
		{"wrong copy found by the prepare", "STRLEN", "GET", "$1 7", 3, 2},
		{"wrong copy found by a call", "STRLEN", "GET INCR", "$1 7 :8", 4, 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			f, keys := newFakeOf(t, 3, 2, time.Millisecond, 0), keysAmong(2, 2)
			f.client(0).do("SET", keys[1], "7")
			var messages, runs atomic.Int32
			count := func(step string) bool {
				if step == "calls" || step == "prepare" {
					messages.Add(1)
				}
				return true
			}
			f.steps.Store(&count)
			b := &engine.Batch{DB: f.nodes[0].ks.View(), Out: new(protocol.Writer), Prefetcher: getPrefetcher(c.fetch)}
			b.Keys = [][]byte{[]byte(keys[0]), []byte(keys[1])}
			b.Body = func(tx *engine.Tx) {
				runs.Add(1)
				for _, name := range strings.Fields(c.commands) {
					call := callOn(b, name+" "+keys[1])
					call.ReplyUnused = name == "DEL"
					tx.Run(call)
				}
			}
			f.nodes[0].log.Transact(b)
			got := strings.Join(strings.Fields(string(b.Out.Drain())), " ")
			if got != c.want || messages.Load() != c.messages || runs.Load() != c.runs {
				t.Errorf("got %q after %d messages and %d runs, want %+v", got, messages.Load(), runs.Load(), c)
			}
			checkReplicasEqual(t, f)
		})
	}
}
