package server

import (
	"bytes"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/servertest"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/reserve"
)

// awaitsReplyTurn reports whether a session waits for a reply turn. It reads a private field, because no statistic
// shows that wait for a command on a worker.
func awaitsReplyTurn(srv *Server) (waits bool) {
	srv.net.Each(func(c *network.Conn) {
		field := reflect.ValueOf(c.Session).Elem().FieldByName("claim").FieldByName("turn")
		turn := reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Interface().(*atomic.Pointer[reserve.ReplyTurn])
		waits = waits || turn.Load().Waiting()
	})
	return waits
}

func TestCopiedReplyWaitsForATurn(t *testing.T) {
	srv := startIsolated(t, "--maxmemory", "16mb")
	c, other, long := dial(t, srv), dial(t, srv), strings.Repeat("x", 60_000)
	c.Do("HSET hash short v f " + long)
	c.Do("SET string " + long)
	c.Do("RPUSH list " + long)
	c.Do(`JSON.SET doc $ '["` + long + `"]'`)
	for _, lines := range [][]string{
		{"HGET hash f"}, {"DUMP hash"}, {"JSON.GET doc $"}, {"MULTI", "HGET hash f", "EXEC"},
		{`EVAL "return redis.call('GET', KEYS[1])" 1 string`},
		{`EVAL "while true do return redis.call('GET', KEYS[1]) end" 1 string`},
		{`EVAL "return redis.call('GET', 'string')" 0`}, {"HGETEX hash FIELDS 1 f"}, {"RPOPLPUSH list list"},
	} {
		var want []protocol.Reply
		for _, line := range lines {
			want = append(want, c.Do(line))
		}
		release := servertest.FillReplyLane(srv.ks.Reservations())
		c.Send(lines...)
		servertest.Eventually(t, lines[0]+" waits", func() bool { return awaitsReplyTurn(srv) })
		if string(other.Do("HGET hash short").Str) != "v" || string(other.Do("GET string").Str) != long {
			t.Error("a short or shared reply is wrong while the lane is full")
		}
		release()
		for i, line := range lines {
			if got := c.Reply(); !reflect.DeepEqual(got, want[i]) {
				t.Errorf("%s: the reply has changed to %.60q", line, got.Str)
			}
		}
	}
}

func TestReplySizePredictsTheReplyAndChangesNothing(t *testing.T) {
	srv := startIsolated(t, "--maxmemory", "64mb")
	c, long := dial(t, srv), strings.Repeat("x", 60_000)
	const stream = "XADD k 1 f @;XADD k 2 f v;XGROUP CREATE k g 0"
	for setup, requests := range map[string]string{
		"SET k @":        "GET k;GETDEL k;GETSET k v;SET k v GET;GETEX k;GETRANGE k 0 9",
		"HSET k a @ b v": "HGETDEL k FIELDS 1 a;HGETEX k FIELDS 1 b;HGETALL k",
		"RPUSH k @ v":    "LPOP k;RPOP k;RPOP k 2;BLPOP none k 0;BRPOP k 0;LMOVE k k RIGHT LEFT;LMPOP 2 none k RIGHT COUNT 2;SORT k ALPHA;SORT k ALPHA STORE d",
		"ZADD k 1 @ 2 v": "ZPOPMIN k;ZPOPMAX k;BZMPOP 0 1 k MAX COUNT 5",
		"SADD k @":       "SPOP k;SPOP k 0;SRANDMEMBER k -3",
		stream:           "XREADGROUP GROUP g c STREAMS k >;XREADGROUP GROUP g c STREAMS k 0;XREAD STREAMS k 0",

		`JSON.SET k $ '["@",1]'`:             "JSON.ARRPOP k;JSON.ARRPOP k $ 0;JSON.ARRPOP k . -2;JSON.ARRPOP k $ 9",
		"RPUSH k 1 1 1;SET s1 @;HSET h1 f @": "SORT k GET s*;SORT_RO k GET # GET h*->f LIMIT 1 5;SORT k GET h*->g;SORT k GET s* STORE d",

		stream + ";XREADGROUP GROUP g c STREAMS k >": "XREADGROUP GROUP g c STREAMS k >;XREADGROUP GROUP g c STREAMS k 0;XCLAIM k g d 0 1;" +
			"XAUTOCLAIM k g d 0 0;XAUTOCLAIM k g d 9999999 0",
	} {
		for request := range strings.SplitSeq(requests, ";") {
			for line := range strings.SplitSeq("DEL k;"+setup, ";") {
				c.Do(strings.ReplaceAll(line, "@", long))
			}
			before, args := string(c.Do("DUMP k").Str), bytes.Fields([]byte(request))
			cmd := srv.table.Lookup(args[0])
			call := command.Call{DB: srv.ks.View(), Out: new(protocol.Writer), Now: srv.clock.Millis()}
			call.DB.LockKeys(cmd.KeysOf(args, nil))
			size := call.ReplySize(cmd, args, cmd.KeysOf(args, nil), 1000)
			if call.DB.Unlock(); string(c.Do("DUMP k").Str) != before {
				t.Errorf("the preview of %s has changed the key", request)
			}
			if want := strings.Count(protocol.Format(c.Do(request)), long); int(size)/len(long) != want {
				t.Errorf("%s: predicted %d bytes, want about %d", request, size, want*len(long))
			}
		}
	}
}

func TestReadersShareALargeField(t *testing.T) {
	srv := startIsolated(t, "--maxmemory", "16mb")
	c, get := dial(t, srv), [][]byte{[]byte("HGET"), []byte("hash"), []byte("f")}
	var unsent [4]protocol.Writer
	for i := range unsent { // two readers of each value
		c.Do(`EVAL "redis.call('HSET', KEYS[1], 'f', ARGV[1]:rep(300000))" 1 hash ` + "ab"[i/2:][:1])
		var call engine.Call
		call.DB, call.Out, call.Settings, call.Budget.Node = srv.ks.View(), &unsent[i], srv.settings.Load(), srv.ks
		call.Cmd, call.Args, call.Now = srv.table.Lookup(get[0]), get, srv.clock.Millis()
		srv.engine.Read(&call)
	}
	for i := range unsent {
		if copied := unsent[i].CopiedSince(0); i%2 == 1 && copied > 100 {
			t.Errorf("reader %d has copied %d bytes", i, copied)
		}
		if got := string(unsent[i].Drain()); got != "$300000\r\n"+strings.Repeat("ab"[i/2:][:1], 300_000)+"\r\n" {
			t.Errorf("reader %d got %.20q", i, got)
		}
	}
}

func TestReplyTurnLastsUntilTheReplyIsSent(t *testing.T) {
	var out protocol.Writer
	out.BulkPinned(make(protocol.Private, 100))
	if got := out.CopiedSince(0); got != out.Len() {
		t.Errorf("CopiedSince = %d, want %d", got, out.Len())
	}
	sent := false
	out.OnSent(func() { sent = true })
	if got := out.CopiedSince(0); got != 0 {
		t.Errorf("%d bytes would get a second turn", got)
	}
	out.Truncate(out.Mark())
	if out.Advance(100); sent {
		t.Error("the turn ended before the reply was sent")
	}
	if out.Advance(out.Len()); !sent {
		t.Error("the turn did not end")
	}
}
