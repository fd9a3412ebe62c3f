package command

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
)

// WriteManual writes docs/reference/commands.md, with one chapter for each group of commands.
func (t *Table) WriteManual(w io.Writer) error {
	var b strings.Builder
	fmt.Fprintf(&b, "# Commands\n\n%s\n", manualHead)
	var unsupported []*Command
	for _, group := range t.byGroup() {
		shared := ^CatSlow
		for _, c := range group {
			shared &= c.AllCategories()
		}
		fmt.Fprintf(&b, "\n## %s\n", group[0].Group)
		if shared != 0 {
			fmt.Fprintf(&b, "\nAll of these commands are in %s.\n", manualCategories(shared))
		}
		for _, c := range group {
			if strings.HasPrefix(c.Summary, "Not supported") {
				unsupported = append(unsupported, c)
			} else {
				c.writeManual(&b, shared|CatSlow)
			}
		}
	}
	writeUnsupported(&b, unsupported)
	_, err := io.WriteString(w, b.String())
	return err
}

const manualHead = `This reference is generated from the command table; do not edit it by hand.

In the syntax lines, lowercase words are arguments and uppercase words are keywords. Square brackets mark optional parts, and angle brackets mark a required choice. A vertical bar separates alternatives. An ellipsis means
that the preceding part can be repeated.

The last line of an entry has these facts:

* The origin of the command, unless Redis 7.4 has it.
* Its time complexity, unless that is O(1) or the command is an administrative or cluster command. COMMAND DOCS reports both facts for every command.
* Its ACL categories. A command that is not in @fast is in @slow.`

// writeUnsupported writes a table with one row for each reason why commands are refused.
func writeUnsupported(b *strings.Builder, commands []*Command) {
	var reasons []string
	names := map[string][]string{}
	for _, c := range commands {
		reason := strings.Join(append([]string{c.Summary}, c.Notes...), " ")
		if names[reason] == nil {
			reasons = append(reasons, reason)
		}
		names[reason] = append(names[reason], "`"+c.manualName()+"`")
	}
	b.WriteString("\n## Unsupported commands\n\n| Commands | Reason |\n|---|---|\n")
	for _, reason := range reasons {
		fmt.Fprintf(b, "| %s | %s |\n", strings.Join(names[reason], ", "), reason)
	}
}

func manualCategories(set Category) string { return "@" + strings.Join(set.Names(), " @") }

func (c *Command) manualName() string { return strings.ToUpper(strings.ReplaceAll(c.full, "|", " ")) }

// byGroup gives the commands that run, containers replaced by their subcommands,
// in groups, both by name.
func (t *Table) byGroup() [][]*Command {
	list := slices.DeleteFunc(slices.Clone(t.all), func(c *Command) bool {
		return len(c.subs) > 0 && c.Run == nil || c.Name == helpName
	})
	slices.SortStableFunc(list, func(a, b *Command) int { return cmp.Compare(a.Group, b.Group) })
	var groups [][]*Command
	for i, c := range list {
		if i == 0 || c.Group != list[i-1].Group {
			groups = append(groups, nil)
		}
		last := len(groups) - 1
		groups[last] = append(groups[last], c)
	}
	return groups
}

// writeManual writes the command's entry, without the implied categories.
func (c *Command) writeManual(b *strings.Builder, implied Category) {
	fmt.Fprintf(b, "\n### %s\n\n    %s\n\n%s\n", c.manualName(), c.Usage(), c.Summary)
	if c.Deprecated != "" {
		fmt.Fprintf(b, "\nDeprecated: use %s.\n", c.Instead)
	}
	for _, n := range c.Notes {
		fmt.Fprintf(b, "\n%s\n", n)
	}
	var facts []string
	if origin := c.manualOrigin(); origin != "" {
		facts = append(facts, origin)
	}
	administrative := c.AllCategories()&CatAdmin != 0 || c.Group == "cluster"
	if !administrative && !slices.Contains([]string{"", "O(1)", "Depends on subcommand."}, c.Complexity) {
		facts = append(facts, c.Complexity)
	}
	if own := c.AllCategories() &^ implied; own != 0 {
		facts = append(facts, manualCategories(own))
	}
	if len(facts) > 0 {
		fmt.Fprintf(b, "\n*%s*\n", strings.Join(facts, " · "))
	}
}

// manualOrigin names the server that introduced the command, or returns "" if Redis 7.4 has it.
// For cached's own commands, Since is only the version that COMMAND DOCS reports to clients.
func (c *Command) manualOrigin() string {
	container, _, _ := strings.Cut(c.full, "|")
	switch {
	case container == "hotkeys":
		return "since Redis 8.6.0, extended by cached"
	case container == "rm":
		return "from Dragonfly"
	case c.Group == "read-through", c.Group == "mirror", container == "node", container == "backup", container == "feed", container == "trace", c.full == "client|consistency":
		return "cached only"
	}
	major, _, _ := strings.Cut(c.Since, ".")
	if n, err := strconv.Atoi(major); err == nil && n <= 7 && c.Family == "" {
		return ""
	}
	return "since " + cmp.Or(c.Family, "Redis") + " " + c.Since
}
