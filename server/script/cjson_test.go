package script

import (
	"testing"

	"github.com/cachedserver/cached/server/command"
)

func TestOptionsAndCaughtErrorsAreAsInRedis(t *testing.T) {
	r := newRig(t)
	cases := [][2]string{
		{"local j = cjson.new() j.encode_number_precision(3) return j.encode(3.14159) .. ' ' .. cjson.encode(3.14159)", "3.14 3.14159"},
		{"local j = cjson.new() j.decode_max_depth(1) return tostring(pcall(j.decode, '[[1]]')) .. tostring(pcall(cjson.decode, '[[1]]'))", "falsetrue"},
		{"cjson.encode_number_precision(3) local s = cjson.new().encode(3.14159) cjson.encode_number_precision(14) return s", "3.14159"},
		{"local j = cjson.new() j.x = 'x' return j.x .. tostring(j.decode('null') == cjson.null)", "xtrue"},
		{"local j = cjson.new() return tostring(j.decode_invalid_numbers('off')) .. tostring(j.decode_invalid_numbers('on'))", "falsetrue"},
		{"local j = cjson.new() return tostring(j.encode_invalid_numbers('on')) .. tostring(j.encode_invalid_numbers('off'))", "truefalse"},
		{"local j = cjson.new() j.encode_sparse_array('off') return tostring(pcall(j.encode, {[100] = 1}))", "false"},
		{"return tostring(select(2, pcall(error, {err = 404})))", "404"},
		{"return select('#', pcall(error, {1})) .. select('#', pcall(error, {err = 'x'})) .. select('#', pcall(error, 'x'))", "322"},
		{"local _, e, field = pcall(error, {err = true}) return type(e) .. tostring(field)", "tabletrue"},
	}
	for _, c := range cases {
		if got := r.eval(c[0]); got != c[1] {
			t.Errorf("%s: %q, want %q", c[0], got, c[1])
		}
	}
	t.Run("Redis", func(t *testing.T) {
		redis := startRedis(t)
		for _, c := range cases {
			if got := redis.eval(t, c[0]); got != c[1] {
				t.Errorf("%s: %q, want %q", c[0], got, c[1])
			}
		}
	})
}

func TestLibraryWithVariablesKeepsItsJSONOptions(t *testing.T) {
	r := newRig(t)
	r.define(`#!lua name=json
		local ready
		redis.register_function('encode', function()
			if not ready then ready = true cjson.encode_number_precision(3) end
			return cjson.encode(3.14159)
		end)
		redis.register_function('coarsen', function() return cjson.encode_number_precision(2) end)`, Append)
	expect := func(when, want string) {
		t.Helper()
		if got := r.fcall(&Run{}, "encode"); got != want {
			t.Errorf("%s: %s, want %s", when, got, want)
		}
	}
	coarsen := func(discard bool) {
		var b command.Budget
		b.Attempt().Speculate(func() bool {
			r.fcall(&Run{Budget: &b}, "coarsen")
			return discard
		})
	}
	expect("first call", "3.14")
	expect("second call", "3.14")
	coarsen(true)
	expect("after a discarded attempt", "3.14")
	coarsen(false)
	expect("after a kept attempt", "3.1")
	if got := r.eval("return cjson.encode(3.14159)"); got != "3.14159" {
		t.Errorf("a script sees the library's option: %s", got)
	}
}
