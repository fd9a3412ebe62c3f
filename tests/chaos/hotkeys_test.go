package chaos

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
)

// The hot keys of read-mostly mode. They are checked together, as one linearizable object.
const (
	pairA = iota // the pair is only written together, so even MGET must read it atomically
	pairB
	source
	target
	expiring
	hotKeys
)

// hotTags place the keys in four partitions, also if the cluster has only four.
var hotTags = [hotKeys]string{keyIn(0), keyIn(4), keyIn(8), keyIn(12), keyIn(8)}

func hotKey(era, key int) string { return fmt.Sprintf("reg:{%s}%d:%d", hotTags[key], era, key) }

// hotOp reads some keys and then gives some keys one value, atomically.
type hotOp struct {
	reads, writes []int
	value         string
	ttl           time.Duration
	exec          bool // as a transaction

	client, node int
	found        []string // by read; nil if the outcome is unknown
	begun, end   int64    // positions in the history, because virtual time does not order all events
	at           time.Time
}

func (op *hotOp) String() string {
	text := fmt.Sprintf("%s, %d to %d: client %d on %s", op.at.Format("15:04:05.000000"), op.begun, op.end, op.client, name(op.node))
	if op.reads != nil {
		text += fmt.Sprintf(" reads %v as %q", op.reads, op.found)
	}
	if op.writes != nil {
		text += fmt.Sprintf(" sets %v to %s", op.writes, op.value)
	}
	return text
}

func (op *hotOp) commands(era int) (calls [][]string) {
	if len(op.reads) == 2 && !op.exec {
		return [][]string{{"MGET", hotKey(era, op.reads[0]), hotKey(era, op.reads[1])}}
	}
	for _, key := range op.reads {
		calls = append(calls, []string{"GET", hotKey(era, key)})
	}
	for _, key := range op.writes {
		set := []string{"SET", hotKey(era, key), op.value}
		if op.ttl != 0 {
			set = append(set, "PX", fmt.Sprint(op.ttl.Milliseconds()))
		}
		calls = append(calls, set)
	}
	return calls
}

// hotModel lets the expiring key vanish at any moment. Once a client has missed it, no client may find it.
var hotModel = porcupine.Model{
	Init: func() any { return [hotKeys]string{} },
	Step: func(state, input, _ any) (bool, any) {
		values, op := state.([hotKeys]string), input.(*hotOp)
		for i, found := range op.found {
			if key := op.reads[i]; key == expiring && found == "" {
				values[key] = ""
			} else if found != values[key] {
				return false, state
			}
		}
		for _, key := range op.writes {
			values[key] = op.value
		}
		return true, values
	},
}

// hotEraOps limits an era, which has its own keys so that the search for an order stays short.
const hotEraOps = 2000

// hotHistory records the operations on the hot keys.
type hotHistory struct {
	position atomic.Int64

	mu      sync.Mutex
	eras    [][]*hotOp
	unknown int // outcomes in the last era
	odd     []string
}

func (h *hotHistory) era() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	if n := len(h.eras); n == 0 || len(h.eras[n-1]) >= hotEraOps || h.unknown >= eraUnknown {
		h.eras, h.unknown = append(h.eras, nil), 0
	}
	return len(h.eras) - 1
}

// do runs and records an operation, and reports whether it succeeded.
func (h *hotHistory) do(c *hotClient, node int, op *hotOp) bool {
	s, era := c.connect(node), h.era()
	if s == nil {
		return false
	}
	calls := op.commands(era)
	op.client, op.node, op.at, op.begun = c.id, node, time.Now(), h.position.Add(1)
	replies, o := s.act(0, calls, op.exec)
	op.end = h.position.Add(1)
	if o == done && calls[0][0] == "MGET" {
		replies = replies[0].Elems
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case o == nothing, o == unknown && op.writes == nil:
		return false
	case o == unknown:
		op.end = math.MaxInt64
		h.unknown++
	case o == wrong || len(replies) != len(op.reads)+len(op.writes):
		h.odd = append(h.odd, fmt.Sprintf("%s: unexpected replies %+v", op, replies))
		return false
	default:
		for i := range op.reads {
			op.found = append(op.found, string(replies[i].Str))
		}
	}
	h.eras[era] = append(h.eras[era], op)
	return o == done
}

// check returns the violations. The clients must not be running.
func (h *hotHistory) check() []string {
	violations := h.odd[:min(len(h.odd), 5)]
	for era, ops := range h.eras {
		if why := whyNotLinearizable(ops); why != "" {
			violations = append(violations, fmt.Sprintf("the hot keys of era %d %s", era, why))
		}
	}
	return violations
}

// whyNotLinearizable returns "" for a linearizable history. Otherwise it lists the latest writes and
// reads up to the point at which the search for an order fails.
func whyNotLinearizable(ops []*hotOp) string {
	var history []porcupine.Operation
	for _, op := range ops {
		history = append(history, porcupine.Operation{Input: op, Call: op.begun, Return: op.end})
	}
	steps, reached := 0, int64(0)
	model := hotModel
	model.Step = func(state, input, output any) (bool, any) {
		if steps++; steps > longestSearch {
			return false, state
		}
		reached = max(reached, input.(*hotOp).begun)
		return hotModel.Step(state, input, output)
	}
	if porcupine.CheckOperations(model, history) {
		return ""
	}
	var lines []string
	for _, op := range ops {
		if op.begun <= reached && (op.end > reached-30 || op.writes != nil && op.end > reached-600) {
			lines = append(lines, op.String())
		}
	}
	verdict := "are not linearizable"
	if steps > longestSearch {
		verdict = "could not be judged"
	}
	return verdict + ":\n" + strings.Join(lines, "\n")
}

func TestHotKeyCheckFindsAnomalies(t *testing.T) {
	set := func(value string, keys ...int) *hotOp { return &hotOp{writes: keys, value: value} }
	get := func(key int, found string) *hotOp { return &hotOp{reads: []int{key}, found: []string{found}} }
	pending := func(op *hotOp) *hotOp { op.end = math.MaxInt64; return op }
	copying := func() *hotOp {
		return pending(&hotOp{reads: []int{source}, found: []string{""}, writes: []int{target}, value: "1"})
	}
	for _, c := range []struct {
		name     string
		before   []*hotOp
		ok, fail *hotOp // alternatives for the last operation
	}{
		{"stale read", []*hotOp{set("1", source)}, get(source, "1"), get(source, "")},
		{"half of a transaction", []*hotOp{pending(set("1", pairA, pairB)), get(pairA, "1")}, get(pairB, "1"), get(pairB, "")},
		{"expired key returns", []*hotOp{set("1", expiring), get(expiring, "")}, get(expiring, ""), get(expiring, "1")},
		{"overtaken transaction", []*hotOp{copying(), set("2", source)}, get(target, "1"), get(target, "")},
	} {
		for _, last := range []*hotOp{c.ok, c.fail} {
			ops := append(slices.Clone(c.before), last)
			for i, op := range ops {
				op.begun, op.end = int64(2*i), max(op.end, int64(2*i+1))
			}
			if why := whyNotLinearizable(ops); (why == "") != (last == c.ok) {
				t.Errorf("%s: the verdict after %s is %q", c.name, last, why)
			}
		}
	}
}
