// Package commandgen generates random calls from the Syntax of the command table's rows.
//
// Arguments come from small pools, so calls often refer to the same keys, members and stream IDs.
// No call blocks for more than a few milliseconds, and every expiry time is either in the past
// or hours away. The same seed always produces the same calls.
package commandgen

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/cachedserver/cached/server/command"
)

// Table returns the table of all commands that work on data.
var Table = sync.OnceValue(func() *command.Table {
	table, err := command.NewTable(command.Data())
	if err != nil {
		panic(err)
	}
	return table
})

// Commands returns the commands and subcommands of Table, without containers such as XGROUP.
func Commands() []*command.Command {
	return slices.DeleteFunc(slices.Clone(Table().All()), func(c *command.Command) bool { return len(c.Subs()) > 0 })
}

// Generator generates calls. Rand and Key are required.
type Generator struct {
	Rand *rand.Rand
	// Key returns the next key argument for a command of the group, such as "hash".
	Key func(group string) string
	// Unusual is the probability that a call has an extreme or invalid value, a repeated or
	// misplaced option, or a wrong number of arguments. Other calls follow the syntax, but the
	// server may still reject their combination of options.
	Unusual float64
	// SortPatterns lets SORT read other keys: those whose last character is replaced by an element.
	SortPatterns bool

	cmd     *command.Command
	unusual bool
	repeats int // length of every list in this call, so that numkeys, keys and weights agree
	ttls    int // number of relative expiry times generated
}

// Call returns a call of cmd, including the command name. Adjacent options appear in random order.
func (g *Generator) Call(cmd *command.Command) []string {
	g.cmd, g.repeats, g.unusual = cmd, 1+g.Rand.IntN(3), g.Rand.Float64() < g.Unusual
	args := g.sequence(g.arrange(cmd.Args()))
	switch {
	case g.rarely(10) && len(args) > 0:
		args = args[:len(args)-1]
	case g.rarely(10):
		args = append(args, "extra")
	}
	return append(strings.Split(strings.ToUpper(cmd.FullName()), "|"), args...)
}

// rarely returns true once in n times during an unusual call, and never otherwise.
func (g *Generator) rarely(n int) bool { return g.unusual && g.Rand.IntN(n) == 0 }

// arrange shuffles each run of options. In an unusual call, it also repeats options or moves them to the end.
func (g *Generator) arrange(args []command.Arg) []command.Arg {
	var arranged, last []command.Arg
	start := 0 // of the current run of options
	for _, arg := range args {
		switch {
		case !arg.Optional || !startsWithToken(arg):
			arranged = append(arranged, arg)
			start = len(arranged)
		case g.rarely(3):
			last = append(last, arg)
		default:
			arranged = slices.Insert(arranged, start+g.Rand.IntN(len(arranged)-start+1), arg)
			if g.rarely(4) {
				arranged = append(arranged, arg)
			}
		}
	}
	return append(arranged, last...)
}

func startsWithToken(arg command.Arg) bool {
	return arg.Token != "" || len(arg.Args) > 0 && startsWithToken(arg.Args[0])
}

func (g *Generator) sequence(args []command.Arg) (words []string) {
	for _, arg := range args {
		if arg.Optional && g.Rand.IntN(2) == 0 {
			continue
		}
		for i := 0; i == 0 || arg.Multiple && i < g.repeats; i++ {
			if arg.Token != "" && (i == 0 || arg.MultipleToken) {
				words = append(words, g.pick(arg.Token, arg.Token, arg.Token, strings.ToLower(arg.Token)))
			}
			words = append(words, g.argument(arg)...)
		}
	}
	return words
}

// argument returns the words that follow the argument's token.
func (g *Generator) argument(arg command.Arg) []string {
	switch arg.Type {
	case command.TypePureToken:
		return nil
	case command.TypeBlock:
		return g.sequence(arg.Args)
	case command.TypeOneOf:
		i := g.Rand.IntN(len(arg.Args))
		return g.sequence(arg.Args[i : i+1])
	case command.TypeKey:
		return []string{g.Key(g.cmd.Group)}
	}
	return []string{g.value(arg)}
}

func (g *Generator) value(arg command.Arg) string {
	p := poolFor(g.cmd, arg)
	switch {
	case len(p.unusual) > 0 && g.rarely(3):
		return g.pick(p.unusual...)
	case p.generate != nil:
		return p.generate(g)
	}
	return g.pick(p.usual...)
}

func (g *Generator) pick(from ...string) string { return from[g.Rand.IntN(len(from))] }

// seconds returns a TTL that is hours apart from the previous 9,972 TTLs. The results of the GT
// and LT options therefore do not depend on when a call runs.
func (g *Generator) seconds() string {
	g.ttls++
	return strconv.Itoa((g.ttls*7919%9973 + 1) * 10_000)
}
