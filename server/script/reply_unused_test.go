package script

import (
	"slices"
	"testing"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
)

// unusedHost records Run.ReplyUnused for each call.
type unusedHost struct {
	host
	run    Run
	unused []bool
}

func (h *unusedHost) Call(_ *command.Command, _ [][]byte, out *protocol.Writer) {
	h.unused = append(h.unused, h.run.ReplyUnused())
	out.Int(1)
}

func TestOnlyStatementsLeaveTheReplyUnused(t *testing.T) {
	r := newRig(t)
	for body, want := range map[string][]bool{
		"redis.call('DEL','k') return redis.call('DEL','k')":            {true, false},
		"redis.pcall('DEL','k') local n = redis.call('DEL','k')":        {true, false},
		"redis.call('DEL',redis.call('DEL','k'))":                       {false, true},
		"local ok, n = pcall(redis.call,'DEL','k')":                     {false},
		"string.gsub('DEL k','(%a+) (%a+)',redis.call)":                 {false},
		"type(1) for n in redis.call,'DEL','k' do break end":            {false},
		"local function f() return redis.call('DEL','k') end type(f())": {false},
	} {
		s, err := r.Load(body)
		if err != nil {
			t.Fatal(err)
		}
		h := new(unusedHost)
		h.run.Host = h
		if r.Exec(s, nil, nil, &h.run, new(protocol.Writer)); !slices.Equal(h.unused, want) {
			t.Errorf("%s: %v, want %v", body, h.unused, want)
		}
	}
}
