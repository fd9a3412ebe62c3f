package readthrough

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/client/cachetest"
	"github.com/cachedserver/cached/internal/test/suite"
)

// TestWhatTheClientSaysIsOneOrder has clients of every routing read and write a few keys
// while nodes are cut off, stand still and are killed. What they were told must be what
// one server would have said, in an order that agrees with time: a write that failed as
// ErrUnavailable never happened, one that is ErrAmbiguous happened at some time after, or
// never.
func TestWhatTheClientSaysIsOneOrder(t *testing.T) {
	suite.Long(t)
	if testing.Short() {
		t.Skip("starts a cluster: left out with -short")
	}
	alongside(t)
	if suite.RunsAlone(t) {
		return
	}
	h := &history{t: t, cl: cachetest.NewCluster(t, 3), began: time.Now()}
	d := lasts(t)
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	for i, routing := range []client.Routing{client.Single, client.Single, client.Cluster, client.Single, client.Cluster, client.Single} {
		c := h.cl.Client(client.WithRouting(routing), client.WithTimeouts(time.Second, 2*time.Second))
		wg.Go(func() { h.use(ctx, i, c) })
	}
	if d == 0 {
		h.trouble(0, rand.New(rand.NewPCG(1, 1)))
	}
	seed := suite.Seed(t)
	for rnd := rand.New(rand.NewPCG(seed, 0)); time.Since(h.began) < d; {
		h.trouble(rnd.IntN(4), rnd)
	}
	cancel()
	wg.Wait()
	h.check()
}

// history is what was asked and what was told.
type history struct {
	t     *testing.T
	cl    *cachetest.Cluster
	began time.Time

	mu    sync.Mutex
	calls map[string][]porcupine.Operation // guarded by mu; of each key

	never, unknown, told, readsFailed atomic.Int64
}

// trouble is one of the ways in which nodes fail, and its end.
func (h *history) trouble(kind int, rnd *rand.Rand) {
	i := rnd.IntN(h.cl.Len())
	lasts := 500*time.Millisecond + time.Duration(rnd.IntN(2500))*time.Millisecond
	time.Sleep(lasts / 2)
	switch kind {
	case 0:
		h.cl.Isolate(i)
	case 1:
		h.cl.Partition(i, (i+1)%h.cl.Len())
	case 2:
		h.cl.Pause(i)
	case 3:
		h.cl.Kill(i)
	}
	time.Sleep(lasts)
	h.cl.Heal()
	h.cl.Resume(i)
	if kind == 3 {
		h.cl.Restart(i)
		return
	}
	h.cl.WaitReady()
}

// step is a call and what was told of it.
type step struct {
	kind, arg, arg2 string
	out             string // "?": not known
}

// register is the truth about a key: its value, "" for none.
var register = porcupine.Model{
	Init: func() any { return "" },
	Step: func(state, input, output any) (bool, any) {
		s, c, out := state.(string), input.(step), output.(step).out
		want, next := "OK", c.arg
		switch {
		case c.kind == "get":
			want, next = s, s
		case c.kind == "ifequal" && (s == "" || s != c.arg2):
			want, next = "no", s
		case c.kind == "incr":
			n, _ := strconv.Atoi(s)
			want, next = strconv.Itoa(n+1), strconv.Itoa(n+1)
		case c.kind == "del":
			want, next = strconv.Itoa(min(len(s), 1)), ""
		}
		return out == "?" || out == want, next
	},
	DescribeOperation: func(input, output any) string {
		c := input.(step)
		return fmt.Sprintf("%s %s %s: %s", c.kind, c.arg, c.arg2, output.(step).out)
	},
}

// use calls until ctx ends. Keys are given up after a while, so that histories are short.
func (h *history) use(ctx context.Context, id int, c *client.Client) {
	last := ""
	for n := 1; ctx.Err() == nil; n++ {
		era := int(time.Since(h.began) / (1500 * time.Millisecond))
		key := fmt.Sprintf("h:%d:%d", era, rand.IntN(4))
		do := step{kind: [...]string{"get", "get", "set", "incr", "ifequal", "del"}[rand.IntN(6)]}
		if do.kind == "set" || do.kind == "ifequal" {
			do.arg, do.arg2 = strconv.Itoa(id*1_000_000+n*100), last
		}
		if out := h.call(id, c, key, do); do.kind == "get" {
			last = out
		}
		time.Sleep(time.Duration(rand.IntN(3000)) * time.Microsecond)
	}
}

// call makes a call and notes it.
func (h *history) call(id int, c *client.Client, key string, do step) string {
	from := time.Since(h.began)
	out, err := do.ask(context.Background(), c, key)
	to := int64(time.Since(h.began))
	switch {
	case err == nil:
		h.told.Add(1)
	case do.kind == "get" && client.IsDown(err):
		h.readsFailed.Add(1)
		return ""
	case errors.Is(err, client.ErrAmbiguous):
		h.unknown.Add(1)
		out, to = "?", math.MaxInt64
	case errors.Is(err, client.ErrUnavailable):
		h.never.Add(1)
		return ""
	default:
		h.t.Errorf("%s %s: %v", do.kind, key, err)
		return ""
	}
	do.out = out
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.calls == nil {
		h.calls = map[string][]porcupine.Operation{}
	}
	h.calls[key] = append(h.calls[key], porcupine.Operation{ClientId: id, Input: do, Output: do, Call: int64(from), Return: to})
	return out
}

// ask makes the call.
func (s step) ask(ctx context.Context, c *client.Client, key string) (out string, err error) {
	var b []byte
	var n int64
	switch s.kind {
	case "get":
		b, err = c.Get(ctx, key)
		out = string(b)
		if errors.Is(err, client.ErrNotFound) {
			err = nil
		}
	case "set":
		out, err = "OK", c.Set(ctx, key, []byte(s.arg), 0)
	case "ifequal":
		out, err = "OK", c.Set(ctx, key, []byte(s.arg), 0, client.IfEqual([]byte(s.arg2)))
		if errors.Is(err, client.ErrNotStored) {
			out, err = "no", nil
		}
	case "incr":
		var v client.Value
		if v, err = c.Do(ctx, "INCR", key); err == nil {
			n, err = v.Int()
		}
		out = strconv.FormatInt(n, 10)
	case "del":
		n, err = c.Del(ctx, key)
		out = strconv.FormatInt(n, 10)
	}
	return out, err
}

// check looks for an order of all that was told of each key, what is there in the end
// included.
func (h *history) check() {
	h.cl.WaitReady()
	last := h.cl.Client()
	h.mu.Lock()
	keys := make([]string, 0, len(h.calls))
	for key := range h.calls {
		keys = append(keys, key)
	}
	h.mu.Unlock()
	unclear := 0
	for _, key := range keys {
		h.call(-1, last, key, step{kind: "get"})
		switch result, info := porcupine.CheckOperationsVerbose(register, h.calls[key], 20*time.Second); result {
		case porcupine.Illegal:
			h.t.Errorf("no order explains what was told of %s:\n%s", key, h.tell(key, info))
		case porcupine.Unknown:
			unclear++
		}
	}
	h.t.Logf("%v: %d keys, %d calls answered, %d reads failed, %d writes surely not done, %d of unknown outcome; %d keys not decided in time",
		time.Since(h.began).Round(time.Second), len(keys), h.told.Load(), h.readsFailed.Load(), h.never.Load(), h.unknown.Load(), unclear)
	if h.told.Load() == 0 || unclear > len(keys)/10 {
		h.t.Error("that proves nothing")
	}
}

// tell is a key's history, and the longest part that an order was found for.
func (h *history) tell(key string, info porcupine.LinearizationInfo) (text string) {
	for _, op := range h.calls[key] {
		to := "never"
		if op.Return != math.MaxInt64 {
			to = time.Duration(op.Return).String()
		}
		text += fmt.Sprintf("%14v .. %-14s client %d: %s\n", time.Duration(op.Call), to, op.ClientId, register.DescribeOperation(op.Input, op.Output))
	}
	for _, part := range info.PartialLinearizationsOperations() {
		longest := 0
		for _, line := range part {
			longest = max(longest, len(line))
		}
		text += fmt.Sprintf("an order was found for %d of %d\n", longest, len(h.calls[key]))
	}
	return text
}
