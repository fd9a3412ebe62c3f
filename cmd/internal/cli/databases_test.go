package cli

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

func TestDatabasesComeFromTheFlagAndTheURLs(t *testing.T) {
	for _, c := range []struct{ from, to, args, want string }{
		{"", "", "", "map[]"},
		{"2", "", "", "map[2:2]"},
		{"", "2", "", "map[2:2]"},
		{"0", "2", "", "map[0:2]"},
		{"", "2", "--db 0", "map[0:2]"},
		{"0", "2", "--db 0:2", "map[0:2]"},
		{"", "", "--db 0:1,1:0 --db 5", "map[0:1 1:0 5:5]"},
		{"", "2", "--db 0:3", "disagrees"},
		{"", "2", "--db 0,1", "disagrees"},
		{"1", "", "--db 0", "disagrees"},
		{"", "", "--db 0:2,1:2", "twice"},
		{"", "", "--db 0:2,0:3", "twice"},
		{"", "", "--db 0:", "invalid"},
		{"", "", "--db=-1", "invalid"},
		{"", "", "--db=", "at least one"},
		{"", "", "--app=", "needs the name"},
		{"", "0", "--app shop", "--app chooses"},
	} {
		var d databaseFlags
		f := pflag.NewFlagSet("", pflag.ContinueOnError)
		d.addFlags(f, "", true)
		d.addAppFlag("")
		from, _ := parseEndpoint("redis://host/" + c.from)
		to, _ := parseEndpoint("redis://host/" + c.to)
		if err := f.Parse(strings.Fields(c.args)); err != nil {
			t.Fatal(err)
		}
		choice, err := d.choice(from, to)
		got := fmt.Sprint(choice.Databases)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestSubcommandsWithoutDatabasesRefuseOneInTheURL(t *testing.T) {
	forAll(newRootCommand(), func(cmd *cobra.Command) {
		if targetOf(cmd) == nil || slices.Contains(takeDatabase, cmd.CommandPath()) {
			return
		}
		if err := cmd.Flags().Set("uri", "redis://127.0.0.1/1"); err != nil {
			t.Fatal(err)
		}
		if err := resolveTarget(cmd, nil); err != errURLDatabase {
			t.Errorf("%s: %v", cmd.CommandPath(), err)
		}
	})
}
