package cli

import (
	"fmt"
	"runtime/debug"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/cachedserver/cached/server"
	"github.com/cachedserver/cached/server/config"
)

// page is a manual page in the making, in the macros of man(7).
type page struct{ strings.Builder }

// manualPage returns cached(1): subcommands with their flags, and the server's settings.
func manualPage(root *cobra.Command) string {
	var p page
	fmt.Fprintf(&p, ".TH CACHED 1 \"%s\" \"cached %s\" \"User Commands\"\n", builtOn(), server.Version)
	p.section("NAME")
	p.text("cached - distributed in-memory cache that speaks the Redis protocol")
	p.section("SYNOPSIS")
	p.synopsis("[serve] [FILE | -] [--SETTING VALUE ...]")
	p.WriteString(".br\n")
	p.synopsis("SUBCOMMAND ...")
	p.section("DESCRIPTION")
	p.text("Without a subcommand, cached runs the server, by default on 127.0.0.1:6379. The " +
		"other subcommands inspect or change a running node or cluster.")
	p.section("SUBCOMMANDS")
	for _, c := range tools(root) {
		p.subcommand(c)
	}
	p.section("CONNECTION")
	p.text("Subcommands that connect to a node also accept these flags.")
	connection(root).VisitAll(p.flag)
	p.section("SETTINGS")
	p.text("Flags override environment variables, which override FILE. FILE uses the redis.conf format. " +
		"The variable for --maxmemory is CACHED_MAXMEMORY. To make the server read a secret from a file, add _FILE to the variable's name, as in CACHED_REQUIREPASS_FILE.")
	for _, chapter := range config.Chapters() {
		fmt.Fprintf(&p, ".SS %s\n", escaped(chapter.Title))
		for _, s := range chapter.Settings {
			if s.IsFlag() && s.State() == config.Honoured {
				p.item("--"+s.Name, s.Kind.Name(), s.Usage())
			}
		}
	}
	p.section("EXIT STATUS")
	p.item("0", "", "Success.")
	p.item("1", "", "The command failed.")
	p.item("2", "", "The command line is invalid.")
	p.item("3", "", "Returned by status and by doctor when the service is partly or fully unavailable.")
	p.item("4", "", "Returned by status --strict and by doctor when the cluster is degraded or there are warnings.")
	p.section("SEE ALSO")
	p.text("redis-cli(1)")
	return p.String()
}

// builtOn is the date of the commit, so that the same source gives the same page.
func builtOn() string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, s := range info.Settings {
			if s.Key == "vcs.time" {
				date, _, _ := strings.Cut(s.Value, "T")
				return date
			}
		}
	}
	return ""
}

func (p *page) section(title string) { fmt.Fprintf(p, ".SH %s\n", title) }

func (p *page) text(text string) { p.WriteString(escaped(text) + "\n") }

func (p *page) synopsis(words string) { fmt.Fprintf(p, "\\fBcached\\fR %s\n", escaped(words)) }

// item is a flag or a word with what it means.
func (p *page) item(name, value, meaning string) {
	fmt.Fprintf(p, ".TP\n\\fB%s\\fR", escaped(name))
	if value != "" {
		fmt.Fprintf(p, " \\fI%s\\fR", escaped(value))
	}
	fmt.Fprintf(p, "\n%s\n", escaped(meaning))
}

func (p *page) subcommand(c *cobra.Command) {
	fmt.Fprintf(p, ".SS %s\n", escaped(c.UseLine()))
	p.text(explanation(c))
	c.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if f.Annotations[ofConnection] == nil {
			p.flag(f)
		}
	})
	if c.Example != "" {
		fmt.Fprintf(p, ".PP\n.nf\n%s\n.fi\n", escaped(strings.Trim(c.Example, "\n")))
	}
}

func (p *page) flag(f *pflag.Flag) {
	if f.Hidden || f.Name == "help" {
		return
	}
	value, meaning := pflag.UnquoteUsage(f)
	if f.DefValue != "" && f.DefValue != "false" && f.DefValue != "0" && f.DefValue != "[]" {
		meaning += " [" + f.DefValue + "]"
	}
	if f.Shorthand != "" {
		meaning += " (short form: -" + f.Shorthand + ")"
	}
	p.item("--"+f.Name, value, meaning)
}

// connection are the flags that say which node is asked, and how.
func connection(root *cobra.Command) *pflag.FlagSet {
	all := pflag.NewFlagSet("", pflag.ContinueOnError)
	for _, c := range tools(root) {
		c.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if f.Annotations[ofConnection] != nil && all.Lookup(f.Name) == nil {
				all.AddFlag(f)
			}
		})
	}
	return all
}

// escaped keeps troff from reading text as its own: backslashes, dashes that would be
// hyphens, and a dot or quote at the beginning of a line.
func escaped(text string) string {
	text = strings.NewReplacer(`\`, `\e`, "-", `\-`, "\n.", "\n\\&.", "\n'", "\n\\&'").Replace(text)
	if strings.HasPrefix(text, ".") || strings.HasPrefix(text, "'") {
		text = `\&` + text
	}
	return text
}
