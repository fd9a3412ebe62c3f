package client_test

import (
	"errors"
	"testing"

	"github.com/cachedserver/cached/client"
)

// crossSlotCallsFail runs on a Redis Cluster.
func crossSlotCallsFail(t *testing.T, c *client.Client) {
	ctx := timeout(t)
	queue := func(tx *client.Tx) error {
		tx.Queue("INCR", "a")
		tx.Queue("INCR", "b")
		return nil
	}
	read := func(tx *client.Tx) error {
		_, err := tx.Get(ctx, "b")
		return err
	}
	_, rename := c.Do(ctx, "RENAME", "a", "b")
	_, script := c.Script("return 1").Run(ctx, []string{"a", "b"})
	for name, err := range map[string]error{
		"RENAME": rename, "script": script,
		"queued keys":            c.Tx(ctx, nil, queue),
		"watched keys":           c.Tx(ctx, []string{"a", "b"}, queue),
		"watched and queued key": c.Tx(ctx, []string{"a"}, queue),
		"watched and read key":   c.Tx(ctx, []string{"a"}, read),
	} {
		if reply, ok := errors.AsType[*client.ServerError](err); !ok || reply.Code != "CROSSSLOT" {
			t.Errorf("%s: got %v, want CROSSSLOT", name, err)
		}
	}
	_, err := execScript(ctx, c, "MULTI;SET pa 1;SET pb 2;EXEC")
	wantRefusal(t, "a transaction across slots", err, "hash tag")

	must(t, c.Tx(ctx, nil, func(tx *client.Tx) error { // a command without keys must not choose the slot
		_, err := tx.Do(ctx, "TIME")
		tx.Del("a")
		return err
	}))
	oddCallsReturn(t, c)
}

func TestOddCallsDoNotPanic(t *testing.T) {
	worlds(t, func(t *testing.T, w world) { oddCallsReturn(t, w.dial(t, nil)) })
}

func oddCallsReturn(t *testing.T, c *client.Client) {
	ctx := timeout(t)
	fails := func(what any, err error) {
		t.Helper()
		if err == nil {
			t.Errorf("%v: got no error", what)
		}
	}
	for _, args := range [][]any{
		{}, {""}, {" "}, {nil}, {[]string{}}, {"GET"}, {"xsubscribe", "a"}, {"EVAL", "return 1", -1}, {"EVAL", "return 1", 5, "a"},
		{"XREAD", "STREAMS"}, {"OBJECT"}, {"WATCH"}, {"EXEC"}, {"NOSUCH", "b"},
	} {
		_, err := c.Do(ctx, args...)
		fails(args, err)
		p := c.Pipeline()
		p.Do("GET", "a")
		p.Do(args...)
		p.Do("GET", "b")
		_, err = p.Exec(ctx)
		fails(args, err)
		for _, watch := range [][]string{nil, {"a"}} {
			fails(args, c.Tx(ctx, watch, func(tx *client.Tx) error {
				_, err := tx.Do(ctx, args...)
				fails(args, err)
				tx.Queue(args...)
				return nil
			}))
		}
	}
	fails("no function", c.Tx(ctx, nil, nil))
	var kept *client.Tx
	fails("Del without keys", c.Tx(ctx, nil, func(tx *client.Tx) error { kept = tx; tx.Del(); return nil }))
	_, err := kept.Do(ctx, "PING")
	fails("a finished Tx", err)
}
