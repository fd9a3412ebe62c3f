package cli

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/cachedserver/cached/cmd/internal/overview"
	"github.com/cachedserver/cached/internal/retention"
)

func newAppListCommand() *cobra.Command {
	var t target
	cmd := &cobra.Command{
		Use:   "list",
		Short: "Show each application's memory, quota, requests, errors and hit ratio",
		Long: `Show the applications of a cluster or a standalone node. Sizes are those of one replica, before
compression. The requests, the errors and the hit ratio of the cache cover the last minute.`,
		Args: cobra.NoArgs,
	}
	output := addOutput(cmd.Flags(), "table", "json")
	t.addFlags(cmd.Flags())
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		a, err := t.dial()
		if err != nil {
			return err
		}
		defer a.close()
		list, warnings, err := a.measureApplications()
		if err != nil {
			return err
		}
		for _, w := range warnings {
			fmt.Fprintln(cmd.ErrOrStderr(), "warning:", w)
		}
		return output.print(cmd.OutOrStdout(), list)
	}
	return cmd
}

type appUsages []overview.Application

func (a *asked) measureApplications() (list appUsages, warnings []string, err error) {
	apps, err := a.applications()
	if err != nil || len(apps) == 0 {
		return appUsages{}, nil, err
	}
	totals, warnings, err := a.databaseTotals()
	for _, app := range apps {
		state, cache := totals[app.StateDB()], totals[app.CacheDB()]
		if state.Policy != "noeviction" || retention.Scope(cache.Policy) != "allkeys" || len(app.Hashes) == 0 {
			warnings = append(warnings, fmt.Sprintf("%s lacks a rule or a password. To complete it, run %s. To finish its removal instead, run %s",
				app.Name, a.target.command("app", "add", app.Name), a.target.command("app", "remove", app.Name)))
		}
		list = append(list, overview.Measure(app, totals))
	}
	return list, warnings, err
}

func (l appUsages) writeTable(out io.Writer, _ style) error {
	w := table(out)
	fmt.Fprintln(w, "NAME\tDATABASES\tSTATE\tQUOTA\tCACHE\tREQUESTS/S\tERRORS/S\tHIT RATIO")
	for _, u := range l {
		quota, ratio := "-", "-"
		if u.Quota > 0 {
			quota = size(u.Quota)
		}
		if u.HitRatio != nil {
			ratio = fmt.Sprintf("%.1f %%", 100**u.HitRatio)
		}
		fmt.Fprintf(w, "%s\t%d,%d\t%s\t%s\t%s\t%.1f\t%.2f\t%s\n", u.Name, u.StateDB, u.CacheDB, size(u.StateBytes), quota, size(u.CacheBytes), u.Requests, u.Errors, ratio)
	}
	return w.Flush()
}
