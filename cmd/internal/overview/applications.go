package overview

import (
	"fmt"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cmd/internal/load"
	"github.com/cachedserver/cached/server/activity"
)

// quotaWarning is the share of its quota from which an application is a problem. The alert has the same threshold.
const quotaWarning = 0.8

// Application is the usage of an application. Sizes are those of one replica, and rates cover the last minute.
type Application struct {
	Name       string   `json:"name"`
	StateDB    int      `json:"state_db"`
	CacheDB    int      `json:"cache_db"`
	StateBytes int64    `json:"state_bytes"`
	Quota      int64    `json:"quota"` // in bytes; 0 if there is none
	CacheBytes int64    `json:"cache_bytes"`
	Requests   float64  `json:"requests_per_second"`
	Errors     float64  `json:"errors_per_second"`
	HitRatio   *float64 `json:"hit_ratio"` // nil if the cache has had no lookups

	NearQuota bool `json:"near_quota,omitempty"`
}

// Measure returns an application's usage from the totals of the databases.
func Measure(app load.User, totals map[int]activity.DatabaseStats) Application {
	state, cache := totals[app.StateDB()], totals[app.CacheDB()]
	a := Application{
		Name: app.Name, StateDB: app.StateDB(), CacheDB: app.CacheDB(), StateBytes: state.Bytes, Quota: state.Quota, CacheBytes: cache.Bytes,
		Requests: state.Recent.Requests + cache.Recent.Requests, Errors: state.Recent.Errors + cache.Recent.Errors,
		NearQuota: state.Quota > 0 && float64(state.Bytes) > quotaWarning*float64(state.Quota),
	}
	if lookups := cache.Recent.Hits + cache.Recent.Misses; lookups > 0 {
		a.HitRatio = new(cache.Recent.Hits / lookups)
	}
	return a
}

// QuotaProblem describes an application with NearQuota.
func (a Application) QuotaProblem() cluster.Problem {
	return cluster.Problem{
		What:   fmt.Sprintf("the application %s uses %.0f %% of its quota. Its writes fail with OOM when it is full", a.Name, 100*float64(a.StateBytes)/float64(a.Quota)),
		Remedy: fmt.Sprintf("let its workers work off a backlog, or raise the quota with cached app resize %s SIZE", a.Name),
	}
}

// addApplications requires the same permissions as the data of cached app list.
func (o *Overview) addApplications(src Source, may func(string) bool) {
	lines, allowed := src.Users(may)
	if !allowed {
		o.Withheld = append(o.Withheld, "ACL LIST")
		return
	}
	var apps []load.User
	for _, line := range lines {
		if u := load.ParseUser(line); u.IsApplication() {
			apps = append(apps, u)
		}
	}
	if len(apps) == 0 {
		return
	}

	report := src.Keys(activity.KeysQuery{Databases: true}, may)
	if o.Withheld, o.Warnings = append(o.Withheld, report.Withheld...), append(o.Warnings, report.Warnings...); len(report.Withheld) > 0 {
		return
	}
	totals := map[int]activity.DatabaseStats{}
	for _, d := range report.Databases {
		totals[d.DB] = d
	}
	for _, app := range apps {
		a := Measure(app, totals)
		o.Applications = append(o.Applications, a)
		if a.NearQuota {
			o.Problems = append(o.Problems, a.QuotaProblem())
		}
	}
}
