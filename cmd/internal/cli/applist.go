package cli

import (
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/cachedserver/cached/internal/retention"
)

func newAppListCommand() *cobra.Command {
	var t target
	var interval time.Duration
	cmd := &cobra.Command{
		Use:   "list",
		Short: "Show each application's memory, quota, requests, errors and hit ratio",
		Long: `Show the applications of a cluster or a standalone node. Sizes are those of one replica, before
compression. The request rate covers --interval. Errors and the hit ratio of the cache cover the time
since each node started.`,
		Args: cobra.NoArgs,
	}
	cmd.Flags().DurationVar(&interval, "interval", time.Second, "`duration` over which requests are counted")
	output := addOutput(cmd.Flags(), "table", "json")
	t.addFlags(cmd.Flags())
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		a, err := t.dial()
		if err != nil {
			return err
		}
		defer a.close()
		list, warnings, err := a.measureApplications(interval)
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

type appUsage struct {
	Name       string   `json:"name"`
	StateDB    int      `json:"state_db"`
	CacheDB    int      `json:"cache_db"`
	StateBytes int64    `json:"state_bytes"`
	Quota      int64    `json:"quota"` // in bytes; 0 if there is none
	CacheBytes int64    `json:"cache_bytes"`
	Requests   float64  `json:"requests_per_second"`
	Errors     int64    `json:"errors"`
	HitRatio   *float64 `json:"hit_ratio"` // nil if the cache has had no lookups
}

type appUsages []appUsage

func (a *asked) measureApplications(interval time.Duration) (list appUsages, warnings []string, err error) {
	apps, err := a.applications()
	if err != nil || len(apps) == 0 {
		return appUsages{}, nil, err
	}
	before, _, err := a.databaseTotals()
	if err != nil {
		return nil, nil, err
	}
	began := time.Now()
	time.Sleep(interval)
	after, warnings, err := a.databaseTotals()
	seconds := time.Since(began).Seconds()

	for _, app := range apps {
		state, cache := after[app.stateDB()], after[app.cacheDB()]
		requests := state.Requests + cache.Requests - before[app.stateDB()].Requests - before[app.cacheDB()].Requests
		u := appUsage{
			Name: app.name, StateDB: app.stateDB(), CacheDB: app.cacheDB(), StateBytes: state.Bytes, Quota: state.Quota, CacheBytes: cache.Bytes,
			Requests: float64(max(requests, 0)) / seconds, Errors: state.Errors + cache.Errors,
		}
		if lookups := cache.Hits + cache.Misses; lookups > 0 {
			u.HitRatio = new(float64(cache.Hits) / float64(lookups))
		}
		if state.Policy != "noeviction" || retention.Scope(cache.Policy) != "allkeys" || len(app.hashes) == 0 {
			warnings = append(warnings, fmt.Sprintf("%s lacks a rule or a password. To complete it, run %s", app.name, a.target.command("app", "add", app.name)))
		}
		list = append(list, u)
	}
	return list, warnings, err
}

func (l appUsages) writeTable(out io.Writer, _ style) error {
	w := table(out)
	fmt.Fprintln(w, "NAME\tDATABASES\tSTATE\tQUOTA\tCACHE\tREQUESTS/S\tERRORS\tHIT RATIO")
	for _, u := range l {
		quota, ratio := "-", "-"
		if u.Quota > 0 {
			quota = size(u.Quota)
		}
		if u.HitRatio != nil {
			ratio = fmt.Sprintf("%.1f %%", 100**u.HitRatio)
		}
		fmt.Fprintf(w, "%s\t%d,%d\t%s\t%s\t%s\t%.0f\t%d\t%s\n", u.Name, u.StateDB, u.CacheDB, size(u.StateBytes), quota, size(u.CacheBytes), u.Requests, u.Errors, ratio)
	}
	return w.Flush()
}
