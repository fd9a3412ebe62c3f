package client_test

import (
	"fmt"
	"strings"
	"testing"
)

func TestValuePrintsReadably(t *testing.T) {
	worlds(t, func(t *testing.T, w world) {
		c, ctx := w.dial(t), timeout(t)
		for reply, want := range map[string]string{
			`'a b'`: `a b`, `7`: `7`, `nil`: `(nil)`, `{}`: `[]`, `true`: `true`, `{double=1.5}`: `1.5`,
			`{'a b', 1, {'c'}, {err='ERR no'}}`: `["a b" 1 ["c"] (error) ERR no]`, `{map={b=1, a='x'}}`: `{"a": "x", "b": 1}`,
		} {
			v, err := c.Do(ctx, "EVAL", "redis.setresp(3) return "+reply, 0)
			must(t, err)
			equal(t, reply, fmt.Sprint(v), want)
		}
	})
}

func TestTextStripsOnlyTheVerbatimMarker(t *testing.T) {
	worlds(t, func(t *testing.T, w world) {
		c, ctx := w.dial(t), timeout(t)
		v, err := c.Do(ctx, "INFO", "server")
		must(t, err)
		text, _ := v.Text()
		b, _ := v.Bytes()
		if !strings.HasPrefix(text, "# Server") || string(b) != text {
			t.Errorf("INFO: Text is %.20q and Bytes is %.20q, want both to start with # Server", text, b)
		}
		v, err = c.Do(ctx, "ECHO", "txt:data")
		must(t, err)
		text, _ = v.Text()
		equal(t, "an ordinary string", text, "txt:data")
	})
}
