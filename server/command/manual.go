package command

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
)

// WriteManual writes docs/reference/commands.md: what the table says of each command, a
// chapter a group.
func (t *Table) WriteManual(w io.Writer) error {
	var b strings.Builder
	fmt.Fprintf(&b, "# Commands\n\n%s\n", manualHead)
	for _, group := range t.byGroup() {
		fmt.Fprintf(&b, "\n## %s\n", group[0].Group)
		for _, c := range group {
			c.writeManual(&b)
		}
	}
	_, err := io.WriteString(w, b.String())
	return err
}

const manualHead = `This reference is generated from the command table; do not edit it by hand.

In the syntax lines, lowercase words are arguments and uppercase words are keywords. Square brackets mark optional parts, and angle brackets mark a required choice. A vertical bar separates alternatives. An ellipsis means
that the preceding part can be repeated.

The last line of each entry shows which Redis or Valkey version introduced the command. That line also gives the command's time complexity and ACL categories. The label "cached only" marks commands that do not exist in Redis or Valkey.`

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

func (c *Command) writeManual(b *strings.Builder) {
	fmt.Fprintf(b, "\n### %s\n\n", strings.ToUpper(strings.ReplaceAll(c.full, "|", " ")))
	fmt.Fprintf(b, "    %s\n\n%s\n\n", c.Usage(), c.Summary)
	if c.Deprecated != "" {
		fmt.Fprintf(b, "Deprecated since Redis %s: use %s.\n\n", c.Deprecated, c.Instead)
	}
	for _, n := range c.Notes {
		fmt.Fprintf(b, "%s\n\n", n)
	}
	facts := []string{c.manualOrigin()}
	if c.Complexity != "" && c.Complexity != "Depends on subcommand." {
		facts = append(facts, c.Complexity)
	}
	facts = append(facts, "@"+strings.Join(c.AllCategories().Names(), " @"))
	fmt.Fprintf(b, "*%s*\n", strings.Join(facts, " · "))
}

// manualOrigin names the server that introduced the command. For cached's own commands,
// Since is only the version that COMMAND DOCS reports to clients.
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
	return "since " + cmp.Or(c.Family, "Redis") + " " + c.Since
}
