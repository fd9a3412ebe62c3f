package cli

import (
	"regexp"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

var listItem = regexp.MustCompile(`"((?:[^"]|"")*)"|[^,\s\x{feff}]+`)

// splitList splits text at commas and white space. As in CSV, an item in double quotes may contain both.
func splitList(text string) (items []string) {
	for _, m := range listItem.FindAllStringSubmatch(text, -1) {
		if m[1] != "" {
			m[0] = strings.ReplaceAll(m[1], `""`, `"`)
		}
		items = append(items, m[0])
	}
	return items
}

// listFlag replaces the parser of pflag's lists, which ignores everything after the first line.
type listFlag struct{ pflag.SliceValue }

func (f listFlag) String() string { return strings.Join(f.GetSlice(), ",") }
func (f listFlag) Type() string   { return "stringSlice" }

// Set implements pflag.Value.
func (f listFlag) Set(text string) error { return f.Replace(append(f.GetSlice(), splitList(text)...)) }

// useListFlags installs listFlag in all list flags of a command. They must not have defaults.
func useListFlags(cmd *cobra.Command) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if f.Value.Type() == "stringSlice" {
			f.Value, f.DefValue = listFlag{f.Value.(pflag.SliceValue)}, ""
		}
	})
}
