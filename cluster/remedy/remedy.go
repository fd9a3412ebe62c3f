// Package remedy describes the cached commands that messages suggest.
//
// The author of a message does not know how its reader connects. A message therefore contains each
// command in its plain form, and comes with a List of these commands. The tool that prints the
// message calls List.Expand to add its own connection options.
package remedy

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Command is an invocation of cached, without connection options.
type Command struct {
	Args []string `json:"args"` // already quoted for a shell

	// Where is set if the command must not be sent to the node that suggested it. It is the phrase
	// that follows the command, such as "on another node".
	Where string `json:"where,omitempty"`

	// OwnAddr is set if the message continues with further arguments, which include --addr.
	OwnAddr bool `json:"own_addr,omitempty"`
}

// Cached returns the command with the given arguments.
func Cached(args ...string) Command { return Command{Args: args} }

// String returns the command as it appears in a message.
func (c Command) String() string { return c.With("") }

// With returns the command with options, each of which must start with a space.
func (c Command) With(options string) string {
	return strings.TrimSuffix("cached "+strings.Join(c.Args, " ")+options+" "+c.Where, " ")
}

// RecoverElsewhere is suggested by a node that cannot recover the cluster itself.
var RecoverElsewhere = Command{Args: []string{"recover"}, Where: "on another node"}

// Common returns the commands that a message may suggest without a List. They are for error
// replies, which consist only of text, and for texts that are also logged.
func Common() List {
	return List{Cached("status"), Cached("nodes"), Cached("top"), Cached("support-bundle"), Cached("recover"), RecoverElsewhere}
}

// List holds the commands that a set of messages suggests.
type List []Command

// Add records a command and returns its text for use in a message.
func (l *List) Add(c Command) string {
	text := c.String()
	if !slices.ContainsFunc(*l, func(have Command) bool { return have.String() == text }) {
		*l = append(*l, c)
	}
	return text
}

// Suggest is short for Add(Cached(args...)).
func (l *List) Suggest(args ...string) string { return l.Add(Cached(args...)) }

// Expand adds options to each listed command in text. If several commands match, the longest wins.
func (l List) Expand(text string, options func(Command) string) string {
	var b strings.Builder
	for {
		at := strings.Index(text, "cached ")
		if at < 0 {
			return b.String() + text
		}
		plain, expanded := "cached ", "cached "
		for _, c := range l {
			s := c.String()
			if rest, ok := strings.CutPrefix(text[at:], s); ok && len(s) > len(plain) && !continuesCommand(rest) {
				plain, expanded = s, c.With(options(c))
			}
		}
		b.WriteString(text[:at] + expanded)
		text = text[at+len(plain):]
	}
}

// continuesCommand reports whether rest extends the preceding word or starts with a flag.
func continuesCommand(rest string) bool {
	r, _ := utf8.DecodeRuneInString(rest)
	return unicode.IsLetter(r) || unicode.IsDigit(r) || r == '-' || strings.HasPrefix(rest, " --")
}

type suggestingError struct {
	error
	commands List
}

func (e *suggestingError) Unwrap() error { return e.error }

// Errorf is like fmt.Errorf, but records each argument that is a Command.
func Errorf(format string, args ...any) error {
	err := fmt.Errorf(format, args...)
	commands := In(err)
	for _, arg := range args {
		if c, ok := arg.(Command); ok {
			commands.Add(c)
		}
	}
	return &suggestingError{err, commands}
}

// In returns the commands that Errorf recorded in err or in an error that err wraps.
func In(err error) List {
	var e *suggestingError
	if errors.As(err, &e) {
		return slices.Clone(e.commands)
	}
	return nil
}
