package script

import (
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
)

func (r *rig) fcall(run *Run, name string) string {
	r.t.Helper()
	run.Host = host{r.db}
	var out protocol.Writer
	r.Invoke(r.Function([]byte(name)), nil, nil, run, &out)
	b, _ := out.Bytes()
	reply, _, err := protocol.DecodeReply(b)
	if err != nil {
		r.t.Fatalf("%s: %q: %v", name, b, err)
	}
	return flat(reply)
}

func (r *rig) define(code string, mode Mode) {
	r.t.Helper()
	if _, err := r.Define(code, mode); err != nil {
		r.t.Fatal(err)
	}
}

const counting = `#!lua name=counting
local n, t = 0, {}
redis.register_function('count', function() n = n + 1 return n end)
redis.register_function('peek', function() return n end)
redis.register_function('spin', function() n = n + 1 os.clock() while true do end end)
`

func TestWhatALibraryKeepsIsKeptFromCallToCall(t *testing.T) {
	r := newRig(t)
	r.define(counting, Append)
	var all sync.WaitGroup
	for range 4 {
		all.Go(func() {
			for range 50 {
				r.fcall(&Run{}, "count")
			}
		})
	}
	all.Wait()
	r.define("#!lua name=other\nredis.register_function('nop', function() return 1 end)", Append)
	if got := r.fcall(&Run{}, "peek"); got != "200" {
		t.Errorf("after 200 calls on several goroutines, and another library: %q", got)
	}
	run := &Run{}
	run.Clock = func() time.Duration { run.Kill(); return 0 } // called when it has counted
	if got := r.fcall(run, "spin"); !strings.Contains(got, errKilled.Error()) {
		t.Errorf("spin: %q", got)
	}
	if got := r.fcall(&Run{}, "count"); got != "202" {
		t.Errorf("after one was killed: %q", got)
	}
	r.define(counting, Replace)
	if got := r.fcall(&Run{}, "count"); got != "1" {
		t.Errorf("after it was loaded anew: %q", got)
	}
}

func TestLibraryKeepsAnArgumentWhoseBufferIsReused(t *testing.T) {
	bufpool.Poison()
	r := newRig(t)
	r.define(`#!lua name=keeping
		local kept
		redis.register_function('put', function(_, args) kept = args[1] end)
		redis.register_function('get', function() return kept end)`, Append)
	for _, size := range []int{bufpool.Smallest, bufpool.Largest} {
		want := strings.Repeat("v", size)
		arg := bufpool.Clone([]byte(want))
		r.Invoke(r.Function([]byte("put")), nil, [][]byte{arg}, &Run{Host: host{r.db}, StableArgs: true}, new(protocol.Writer))
		bufpool.Release(arg)
		if got := r.fcall(&Run{}, "get"); got != want {
			t.Errorf("an argument of %d bytes has become %.20q", size, got)
		}
	}
}

func TestOnlyLibrariesThatCanKeepSomethingShareAState(t *testing.T) {
	for body, want := range map[string]bool{
		"redis.register_function('a', function() local n = 0 n = n + 1 return n end)":                                             false,
		"local limit, log = 10, redis.log\nredis.register_function{function_name='a', callback=function() return limit end}":      false,
		"local function f() return 1 end\nredis.register_function{function_name='a', callback=f, flags={'no-writes'}}":            false,
		"local n = 0\nredis.register_function('a', function() n = n + 1 return n end)":                                            true,
		"local t = {}\nredis.register_function('a', function() t.x = 1 end)":                                                      true,
		"local n\nlocal function set() n = 1 end\nredis.register_function('a', set)":                                              true,
		"local function make() local n = 0 return function() n = n + 1 return n end end\nredis.register_function('a', make())":    true,
		"do local n = 0 redis.register_function('a', function() n = n + 1 return n end) end":                                      true,
		"return (function() local t = {} redis.register_function('a', function() t.x = 1 end) end)()":                             true,
		"local server = '' server.gsub('', '', function() local t = {} redis.register_function('a', function() t.x = 1 end) end)": true,
		"local f\nfunction f() return 1 end\nredis.register_function('a', f)":                                                     true,
	} {
		r := newRig(t)
		r.define("#!lua name=l\n"+body, Append)
		if got := r.Function([]byte("a")).lib.shape.Keeps; got != want {
			t.Errorf("%s: keeps is %v", body, got)
		}
	}
}

func TestAnAttemptKeepsOrRevertsTheChangesOfAllItsFunctions(t *testing.T) {
	r := newRig(t)
	r.define(counting, Append)
	r.define("#!lua name=late\nlocal t = {0} redis.register_function('late', function() t[1] = t[1] + 1 return t[1] end)", Append)
	var all sync.WaitGroup
	for range 4 {
		all.Go(func() {
			for i := range 50 {
				var b command.Budget
				b.Attempt().Speculate(func() (discarded bool) {
					if first, second := r.fcall(&Run{Budget: &b}, "count"), r.fcall(&Run{Budget: &b}, "late"); first != second {
						t.Errorf("the counters are %s and %s", first, second)
					}
					return i%2 == 0
				})
			}
		})
	}
	all.Wait()
	if got := r.fcall(&Run{}, "peek"); got != "100" {
		t.Errorf("the counter is %s after 100 kept and 100 discarded attempts", got)
	}
}
