package httpport

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cachedserver/cached/server/activity"
)

// keyCollector exports the statistics by prefix that one visitor may see.
type keyCollector struct{ report *activity.Keys }

func (keyCollector) Describe(chan<- *prometheus.Desc) {}

func (c keyCollector) Collect(out chan<- prometheus.Metric) {
	if c.report == nil {
		return
	}
	out <- metric("cached_prefix_statistics_partial", prometheus.GaugeValue, float64(min(len(c.report.Warnings), 1)), nil)
	for i := range c.report.Prefixes {
		p, db := &c.report.Prefixes[i], "all"
		if p.DB != activity.AllDatabases {
			db = "db" + strconv.Itoa(p.DB)
		}
		gauge := func(name string, v float64) {
			out <- metric(name, prometheus.GaugeValue, v, []string{"db", "prefix"}, db, p.Prefix)
		}
		gauge("cached_prefix_bytes", float64(p.Bytes))
		gauge("cached_prefix_keys", float64(p.Keys))
		gauge("cached_prefix_keys_without_ttl", float64(p.NoTTL))
		gauge("cached_prefix_never_read_ratio", p.NeverReadRatio())
		if ratio, ok := p.HitRatio(); ok {
			gauge("cached_prefix_hit_ratio", ratio)
		}
	}
}
