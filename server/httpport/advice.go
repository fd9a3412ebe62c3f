package httpport

import (
	"fmt"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/cachedserver/cached/server/advice"
)

// advice sends the predictions. Their series are absent while the report has none.
func (s *scrape) advice(r *advice.Report) {
	for _, c := range r.Curves {
		for _, p := range c.Points {
			s.out <- metric("cached_predicted_hit_ratio", prometheus.GaugeValue, p.HitRatio, []string{"policy", "memory"}, c.Policy, fmt.Sprint(p.Memory))
		}
	}
	if m := r.Misses; m != nil {
		for reason, share := range map[string]float64{"never_stored": m.NeverStored, "expired": m.Expired, "evicted": m.Evicted, "invalidated": m.Invalidated} {
			s.out <- metric("cached_miss_reason_ratio", prometheus.GaugeValue, share, []string{"reason"}, reason)
		}
	}
	s.out <- metric("cached_prediction_state", prometheus.GaugeValue, 1, []string{"state"}, r.State)
}
