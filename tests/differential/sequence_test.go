package differential

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/tests/internal/commandgen"
)

// keyPrefix starts every generated key.
const keyPrefix = "k:"

// call is a command with its arguments.
type call []string

func (c call) bytes() (args [][]byte) {
	for _, word := range c {
		args = append(args, []byte(word))
	}
	return args
}

// row returns the call's command, or nil if it is not a data command or has the wrong arity.
func (c call) row() *command.Command {
	cmd, err := commandgen.Table().Resolve(c.bytes())
	if err != nil {
		return nil
	}
	return cmd
}

func (c call) keys() (keys []string) {
	if cmd := c.row(); cmd != nil {
		for _, key := range cmd.KeysOf(c.bytes(), nil) {
			keys = append(keys, string(key))
		}
	}
	return keys
}

func (c call) readOnly() bool { return c.row() != nil && !c.row().Is(command.Write) }

func (c call) is(names ...string) bool { return slices.Contains(names, c[0]) }

// count returns how many arguments equal one of the upper-case words, ignoring case.
func (c call) count(words ...string) (n int) {
	for _, arg := range c[1:] {
		if slices.Contains(words, strings.ToUpper(arg)) {
			n++
		}
	}
	return n
}

func (c call) has(words ...string) bool { return c.count(words...) > 0 }

func (c call) without(option string) call {
	return slices.DeleteFunc(slices.Clone(c), func(word string) bool { return strings.EqualFold(word, option) })
}

// String formats the call as input for redis-cli.
func (c call) String() string {
	words := slices.Clone(c)
	for i, word := range words {
		if word == "" || strings.ContainsAny(strconv.Quote(word), `\ `) {
			words[i] = strconv.Quote(word)
		}
	}
	return strings.Join(words, " ")
}

// batch describes how adjacent operations are sent together.
type batch struct {
	context  context
	db, resp int
}

// operation is the unit of shrinking: one call in a batch, or a leader change.
type operation struct {
	batch  *batch // nil for a leader change
	call   call
	abrupt bool // of a leader change; see target.changeLeader
}

func (op operation) changesLeader() bool { return op.batch == nil }

func format(sequence []operation) string {
	var text strings.Builder
	for i, op := range sequence {
		if op.changesLeader() {
			fmt.Fprintf(&text, "# leader change, abrupt: %t\n", op.abrupt)
			continue
		}
		if i == 0 || op.batch != sequence[i-1].batch {
			fmt.Fprintf(&text, "# %s, db %d, RESP%d\n", op.batch.context, op.batch.db, op.batch.resp)
		}
		fmt.Fprintln(&text, op.call)
	}
	return text.String()
}

// plan is a batch whose arguments are not generated yet.
type plan struct {
	context  context
	commands []*command.Command
}

// generateRound returns sequences that together call every command in every context.
func generateRound(r *rand.Rand, commands []*command.Command) (sequences [][]operation) {
	groups := map[string][]*command.Command{}
	for _, cmd := range commands {
		groups[cmd.Group] = append(groups[cmd.Group], cmd)
	}
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		var plans []plan
		for _, context := range contexts {
			for chunk := range slices.Chunk(shuffled(r, groups[name]), 1+r.IntN(4)) {
				if r.IntN(4) == 0 {
					chunk = shuffled(r, append(chunk, commands[r.IntN(len(commands))]))
				}
				plans = append(plans, plan{context, chunk})
			}
		}
		for chunk := range slices.Chunk(shuffled(r, plans), 15) {
			sequences = append(sequences, generateSequence(r, name, commands[r.IntN(len(commands))].Group, chunk))
		}
	}
	// Sequences with FLUSHALL come first, so that memory has to be filled only once per round.
	var first, rest [][]operation
	for _, sequence := range shuffled(r, sequences) {
		if flushesAll(sequence) {
			first = append(first, sequence)
		} else {
			rest = append(rest, sequence)
		}
	}
	return append(first, rest...)
}

func flushesAll(sequence []operation) bool {
	return slices.ContainsFunc(sequence, func(op operation) bool { return !op.changesLeader() && op.call.is("FLUSHALL") })
}

// generateSequence creates two keys for the main group of commands and one for another group, and
// then generates the planned calls.
func generateSequence(r *rand.Rand, main, other string, plans []plan) (sequence []operation) {
	prefix := keyPrefix + strconv.Itoa(r.IntN(100))
	if r.IntN(4) == 0 {
		prefix += "{t}" // all keys are in one partition
	}
	key := func(group string, i int) string {
		if group == "hyperloglog" {
			return prefix + hllMarker + strconv.Itoa(i)
		}
		return prefix + string(rune('a'+i))
	}
	if main == "generic" || main == "server" {
		main = other
	}
	setup := &batch{context: pipelined, db: r.IntN(2), resp: 2}
	for i, group := range []string{main, main, other} {
		for _, c := range commandgen.Populate(group, key(group, i)) {
			sequence = append(sequence, operation{batch: setup, call: c})
		}
	}
	g := commandgen.Generator{Rand: r, Unusual: 0.25, SortPatterns: true, Key: func(group string) string {
		if r.IntN(8) == 0 {
			group = ""
		}
		return key(group, []int{0, 0, 0, 0, 1, 1, 1, 2, 3, 3}[r.IntN(10)])
	}}
	for _, p := range plans {
		b := &batch{context: p.context, db: setup.db, resp: 2 + r.IntN(2)}
		if r.IntN(15) == 0 {
			b.db = 1 - b.db
		}
		for _, cmd := range p.commands {
			sequence = append(sequence, operation{batch: b, call: g.Call(cmd)})
			switch n := r.IntN(30); {
			case n == 0:
				sequence = append(sequence, operation{batch: b, call: call{"SELECT", strconv.Itoa(r.IntN(2))}})
			case n < 4 && p.context == pipelined:
				sequence = append(sequence, operation{batch: b, call: call{"HELLO", strconv.Itoa(2 + r.IntN(2))}})
			}
		}
	}
	return sequence
}

func shuffled[T any](r *rand.Rand, items []T) []T {
	items = slices.Clone(items)
	r.Shuffle(len(items), func(i, j int) { items[i], items[j] = items[j], items[i] })
	return items
}
