package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/pflag"

	"github.com/cachedserver/cached/cmd/internal/node"
)

// report is what a tool has found out or done. What people read and the JSON for programs
// come of the same value.
type report interface {
	writeTable(w io.Writer, look style) error
}

// choice is the value of a flag that takes one of some words.
type choice struct {
	value string
	words []string
}

var _ pflag.Value = (*choice)(nil)

// addOutput declares --output, whose first word is the default.
func addOutput(f *pflag.FlagSet, words ...string) *choice {
	c := &choice{words[0], words}
	f.Var(c, "output", "output `format`: "+strings.Join(words, ", "))
	return c
}

func (c *choice) String() string { return c.value }
func (c *choice) Type() string   { return "word" }

// Set takes one of the words, in small letters or capitals.
func (c *choice) Set(text string) error {
	for _, w := range c.words {
		if strings.EqualFold(w, text) {
			c.value = w
			return nil
		}
	}
	return fmt.Errorf("must be one of %s", strings.Join(c.words, ", "))
}

func (c *choice) json() bool { return c.value == "json" }

// print writes a report in the form that was asked for.
func (c *choice) print(out io.Writer, r report) error {
	if c.json() {
		return printJSON(out, r)
	}
	return r.writeTable(out, styleOf(out))
}

func styleOf(out io.Writer) style {
	return style{terminal: node.IsTerminal(out), width: width(out)}
}
