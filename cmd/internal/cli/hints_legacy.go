package cli

import (
	"regexp"
	"strings"

	"github.com/spf13/cobra"
)

var (
	hintStart = regexp.MustCompile(`\bcached (config [a-z]+|[a-z-]+)`)
	// hintWord matches the next word without the punctuation that ends a clause.
	hintWord     = regexp.MustCompile(`^ ('[^']*'|"[^"]*"|[^\s;()\x60\x1b]*[^\s;()\x60\x1b.,:])`)
	pathArgument = regexp.MustCompile(`^([A-Z]+$|-$|["'/])`)
)

// runnableLegacy is runnable for the status of release 0.5.0 or older, which does not list its
// commands. It finds them by parsing the text.
func (t *target) runnableLegacy(text string) string {
	var b strings.Builder
	for {
		at := hintStart.FindStringSubmatchIndex(text)
		if at == nil || t.root == nil {
			return b.String() + text
		}
		cmd, _, err := t.root.Find(strings.Fields(text[at[2]:at[3]]))
		b.WriteString(text[:at[1]])
		text = text[at[1]:]
		if err != nil || targetOf(cmd) == nil {
			continue
		}
		if args, complete := hintArguments(cmd, text); complete {
			text = text[len(args):]
			b.WriteString(args + t.guessOptions(args, text))
		}
	}
}

// hintArguments returns the start of text that consists of cmd's arguments and flags. complete is
// false if required arguments are missing, which means that the sentence only mentions the command.
func hintArguments(cmd *cobra.Command, text string) (args string, complete bool) {
	var required []string
	for _, name := range strings.Fields(cmd.Use)[1:] {
		if name[0] == '[' || name[0] == '-' {
			break
		}
		required = append(required, name)
	}
	for needsValue := false; ; {
		word := strings.TrimPrefix(hintWord.FindString(text[len(args):]), " ")
		name, isFlag := strings.CutPrefix(word, "--")
		switch flag := cmd.Flags().Lookup(name); {
		case word != "" && needsValue:
			needsValue = false
		case isFlag && flag != nil:
			needsValue = flag.NoOptDefVal == ""
		case word == "" || len(required) == 0:
			return args, len(required) == 0 && !needsValue
		case (required[0] == "PATH" || strings.HasPrefix(required[0], "FILE")) && !pathArgument.MatchString(word):
			return args, false
		default:
			required = required[1:]
		}
		args += " " + word
	}
}

// guessOptions returns the options for a command that has args and is followed by rest.
func (t *target) guessOptions(args, rest string) string {
	switch {
	case args == " --new", strings.HasPrefix(rest, " is "): // needs no node, or is the subject of a statement
		return ""
	case strings.Contains(args, " --addr "), strings.HasPrefix(rest, " on a"): // "on another node", "on a member"
		return t.loginOptions()
	}
	return t.connectionOptions()
}
