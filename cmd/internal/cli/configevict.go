package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/retention"
	"github.com/cachedserver/cached/server/config"
)

// nearlyFull is the share of maxmemory from which a node may evict, because it reserves memory for buffers and logs.
const nearlyFull = 0.75

func limitAfter(steps []config.Step, v cluster.Vitals) int64 {
	for _, s := range steps {
		if s.Name == "maxmemory" {
			return s.Number
		}
	}
	return v.MemoryMax
}

// evictionRisk explains why the steps may evict keys from a node, or returns "". s is nil for a standalone node.
func evictionRisk(steps []config.Step, v cluster.Vitals, s *cluster.Status) string {
	limit, needed := limitAfter(steps, v), v.MemoryUsed
	var cause string
	for _, step := range steps {
		switch {
		case step.Name == "maxmemory" && config.LowerLimit(limit, v.MemoryMax):
			cause = "the lower limit"
		case step.Name == "maxmemory-policy" && evictionScope(step.New) > evictionScope(step.Old):
			cause = "the new policy"
		case step.Name == "replicas" && s != nil && s.Copies > 0:
			if added := min(step.Number, int64(len(s.Nodes))) - int64(s.Copies); added > 0 {
				cause = "the additional replicas"
				needed += addedData(s, v, added)
			}
		}
	}
	if cause == "" || limit == 0 || float64(needed) < nearlyFull*float64(limit) {
		return ""
	}
	return fmt.Sprintf("%s may evict keys. The node holds %d keys and needs about %s of %s. Writes fail if too few keys can be evicted",
		cause, v.Keys, size(needed), size(limit))
}

// addedData estimates the bytes that a node receives when each partition gets more replicas.
func addedData(s *cluster.Status, v cluster.Vitals, replicas int64) int64 {
	if s.Data != nil && s.Count == 1 { // a node holds all keys or none
		return max(s.Data.Bytes.Total-v.Dataset, 0)
	}
	return v.Dataset * replicas / int64(s.Copies)
}

// evictionScope ranks policies by the keys that they may evict: none, keys with a TTL, cached values, or all.
func evictionScope(policy string) int {
	return slices.Index([]string{"noeviction", "volatile", retention.ValuesOnly, "allkeys"}, retention.Scope(strings.ToLower(policy)))
}
