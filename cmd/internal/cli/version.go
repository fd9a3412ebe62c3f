package cli

import (
	"cmp"
	"fmt"
	"io"
	"runtime"
	"runtime/debug"

	"github.com/cachedserver/cached/server"

	"github.com/spf13/cobra"
)

func newVersionCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "version",
		Short: "Print the release, commit, commit date and Go version",
		Args:  cobra.ArbitraryArgs,
	}
	output := addOutput(cmd.Flags(), "text", "json")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		info, _ := debug.ReadBuildInfo()
		return output.print(cmd.OutOrStdout(), versionOf(info))
	}
	return cmd
}

// version is what the program was made of.
type version struct {
	Release string `json:"release"`
	Commit  string `json:"commit"`
	Changed bool   `json:"local_changes"` // beside the commit
	Date    string `json:"date"`
	Go      string `json:"go"`
	System  string `json:"system"`
}

// versionOf reads what the go command recorded: the commit when it built in a clone, the
// version for "go install" of a published one, and neither for a folder without git.
func versionOf(info *debug.BuildInfo) version {
	v := version{server.Version, "unknown", false, "unknown", runtime.Version(), runtime.GOOS + "/" + runtime.GOARCH}
	if info != nil {
		if m := info.Main.Version; m != "" && m != "(devel)" {
			v.Commit = m
		}
		for _, s := range info.Settings {
			switch s.Key {
			case "vcs.revision":
				v.Commit = cmp.Or(s.Value, v.Commit)
			case "vcs.time":
				v.Date = cmp.Or(s.Value, v.Date)
			case "vcs.modified":
				v.Changed = s.Value == "true"
			}
		}
	}
	return v
}

func (v version) writeTable(w io.Writer, _ style) error {
	changed := ""
	if v.Changed {
		changed = " with local changes"
	}
	_, err := fmt.Fprintf(w, "cached %s (commit %s%s, date %s, %s %s)\n", v.Release, v.Commit, changed, v.Date, v.Go, v.System)
	return err
}
