package cli

import (
	"encoding/json"
	"os"
	"regexp"
	"strings"

	"github.com/spf13/cobra"
)

// Servers and subcommands suggest commands in their plain form, such as "run cached drain n1".
// Only this process knows how the user connects, so it adds the connection options before printing.

var (
	hintStart = regexp.MustCompile(`\bcached (config [a-z]+|[a-z-]+)`)
	// hintWord matches the next word without the punctuation that ends a clause.
	hintWord     = regexp.MustCompile(`^ ('[^']*'|"[^"]*"|[^\s;()\x60\x1b]*[^\s;()\x60\x1b.,:])`)
	pathArgument = regexp.MustCompile(`^([A-Z]+$|-$|["'/])`)
	redisCLIHint = regexp.MustCompile(`\bredis-cli (-[hp]|CONFIG) `)
	jsonString   = regexp.MustCompile(`"(?:[^"\\]|\\.)*"`)
	plainWord    = regexp.MustCompile(`^[\w@%+:,./-]+$`)
)

// runnable adds the connection options to each command that text suggests. The text must be a
// message, not user data such as key names.
func (t *target) runnable(text string) string {
	if t.side != "" || !t.usesTLS() { // the advice of a 0.4.0 node names its plaintext port
		text = redisCLIHint.ReplaceAllStringFunc(text, func(s string) string {
			return "redis-cli" + t.redisCLIOptions() + strings.TrimPrefix(s, "redis-cli")
		})
	}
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
			b.WriteString(args + t.optionsFor(args, text))
		}
	}
}

// runnableJSON applies runnable to each string in a JSON document.
func (t *target) runnableJSON(doc []byte) []byte {
	return jsonString.ReplaceAllFunc(doc, func(quoted []byte) []byte {
		var text string
		if hintStart.Match(quoted) && json.Unmarshal(quoted, &text) == nil {
			quoted, _ = json.Marshal(t.runnable(text)) // a string always encodes
		}
		return quoted
	})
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

// optionsFor returns the options for a command that has args and is followed by rest.
func (t *target) optionsFor(args, rest string) string {
	switch {
	case args == " --new", strings.HasPrefix(rest, " is "): // needs no node, or is the subject of a statement
		return ""
	case strings.Contains(args, " --addr "):
		return t.loginOptions()
	case t.side != "": // a migration has two servers, and the text may come from either
		return ""
	case strings.HasPrefix(rest, " on a"): // "on another node", "on a member"
		return t.loginOptions()
	case t.endpoint.host != "" && (t.addr != defaultAddr || t.usesTLS()):
		return shellOption("--addr", t.addr) + t.loginOptions()
	case t.addr != defaultAddr: // without a host, the certificate may name localhost
		return shellOption("--addr", ":"+t.endpoint.port) + t.loginOptions()
	}
	return t.loginOptions()
}

// loginOptions returns all connection options except the address. A password from the command line
// becomes --askpass, and a password from the environment needs no option.
func (t *target) loginOptions() string {
	options := t.commonOptions()
	if info, err := os.Stat(t.passwordFile); t.pass == "" && err == nil && info.Mode().IsRegular() {
		return options + shellOption("--password-file", t.passwordFile)
	}
	if t.hasPasswordOption() {
		options += " --askpass"
	}
	return options
}

func (t *target) redisCLIOptions() string {
	if t.hasPasswordOption() || !t.ignoreEnvironment && os.Getenv("CACHED_PASSWORD") != "" {
		return t.commonOptions() + " --askpass"
	}
	return t.commonOptions()
}

func (t *target) hasPasswordOption() bool {
	return t.pass != "" || t.passwordFile != "" || t.endpoint.password != ""
}

// commonOptions returns the options that cached and redis-cli spell alike.
func (t *target) commonOptions() (options string) {
	if t.usesTLS() {
		options = " --tls" + shellOption("--cacert", t.authority) + shellOption("--cert", t.cert) + shellOption("--key", t.key)
		if t.insecure {
			options += " --insecure"
		}
	}
	return options + shellOption("--user", t.username())
}

func shellOption(name, value string) string {
	if value == "" {
		return ""
	}
	return " " + name + " " + shellWord(value)
}

// shellWord quotes a word for a POSIX shell, if necessary.
func shellWord(word string) string {
	if plainWord.MatchString(word) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}
