package lua

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
)

const undoSteps = 1 << 30

const undoSetup = `
	list, map, ring, small = {}, {}, {}, {n = 0}
	for i = 1, 200 do list[i], map['k' .. i] = i, {i} end
	local count, head, tail = 0, 1, 1
	function add(n) count = count + n return count end
	function push(v) ring[tail] = v tail = tail + 1 end
	function pop() if head < tail then local v = ring[head] ring[head] = nil head = head + 1 return v end end
	words = string.gmatch(string.rep('a bb ccc dddd ', 1000), '%a+')
	function generator()
		return coroutine.create(function()
			local function deep(n) if n > 0 then return 1 + deep(n - 1) end return #{1, coroutine.yield(n), 3} end
			for i = 1, 4 do
				local open = i
				function bump() open = open + 1 return open end
				coroutine.yield(deep(i * 100) + open)
			end
		end)
	end
	co = generator()
	coroutine.resume(co)
	function dump(v)
		if type(v) ~= 'table' then return tostring(v) end
		local parts = {}
		for k, e in pairs(v) do parts[#parts + 1] = k .. '=' .. dump(e) end
		table.sort(parts)
		return '{' .. table.concat(parts, ',') .. dump(getmetatable(v)) .. '}'
	end`

// undoChanges has every way of changing an object. $ is a random number.
var undoChanges = []string{
	"list[1] = $", "local i = $ list[i] = -i", "list[#list + 1] = $", "list[#list] = nil",
	"table.insert(list, $)", "table.insert(list, $, 0)", "table.remove(list)", "table.remove(list, $)",
	"table.sort(list)", "for i = 1, #list do list[i] = list[i] + 1 end",
	"map.k$ = nil", "map.new$ = {$}", "rawset(map, 'k$', {})", "if map.k$ then map.k$[1] = 0 end",
	"for i = 1, 300 do map[i + 0.5] = i map[i - 0.5] = nil end", "small.n = small.n + 1", "small = {n = $}",
	"setmetatable(small, {$})", "setmetatable({}, {__newindex = small}).via = $",
	"add($)", "push($)", "small.popped = pop()", "small.word = words()", "small.bumped = bump()",
	"small.ok, small.yielded = coroutine.resume(co, $)", "if coroutine.status(co) == 'dead' then co = generator() end",
}

func TestARolledBackRunLeavesNoTrace(t *testing.T) {
	const observe = "return dump{list, map, ring, small, add(0), coroutine.status(co)}"
	for seed := range uint64(5) {
		random, logged, plain := rand.New(rand.NewPCG(seed, 0)), standard(), standard()
		mustRun(t, logged, undoSetup)
		mustRun(t, plain, undoSetup)
		for round := range 60 {
			commit := random.IntN(2) == 0
			for range 1 + random.IntN(20) {
				change := strings.ReplaceAll(undoChanges[random.IntN(len(undoChanges))], "$", strconv.Itoa(1+random.IntN(100)))
				if logged.epoch == 0 || random.IntN(5) == 0 {
					logged.Checkpoint()
				}
				if mustRun(t, logged, change); commit {
					mustRun(t, plain, change)
				}
			}
			if commit {
				logged.Commit()
			} else {
				logged.Rollback()
			}
			if got, want := run(logged, observe, undoSteps), run(plain, observe, undoSteps); got != want || want[0] != '{' {
				t.Fatalf("seed %d, round %d:\ngot  %s\nwant %s", seed, round, got, want)
			}
		}
	}
}

func TestTheUndoLogDoesNotGrowWithRepeatedOrTemporaryChanges(t *testing.T) {
	s := standard()
	mustRun(t, s, undoSetup)
	s.Checkpoint()
	mustRun(t, s, `map.k1 = 0
		for i = 1, 1000 do
			local t, n = {}, 0
			t.x, small.t, list[1] = add(1), t, i
			coroutine.wrap(function() for w in string.gmatch('a b', '%a') do n = n + 1 end end)()
		end`)
	if len(s.records) > 30 {
		t.Errorf("the log has %d records", len(s.records))
	}
	if s.globals.GetString("map").table().saved == s.epoch {
		t.Error("a large table was copied for one change")
	}
}

func mustRun(t *testing.T, s *State, text string) {
	t.Helper()
	if failure := run(s, text, undoSteps); failure != "" {
		t.Fatalf("%s: %s", text, failure)
	}
}
