package clustersetup

import (
	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/server/config"
)

// KeptWALMessage and KeptWALRemedy explain why KeepWAL has turned appendonly on.
const (
	KeptWALMessage = "appendonly is not set, but the data directory holds a write-ahead log; keeping appendonly on"
	KeptWALRemedy  = "set appendonly yes. To discard this node's data and run in memory only, set appendonly no"
)

// KeepWAL turns appendonly on if it is not set anywhere and the member last ran with a write-ahead log.
// It reports whether it did so. A start in memory-only mode invalidates the log, so a forgotten flag on
// all nodes would destroy the cluster's data.
func KeepWAL(cfg *config.Config, m cluster.Member) (kept bool, err error) {
	if !m.HasWAL || cfg.Given("appendonly") {
		return false, nil
	}
	return true, cfg.Infer("appendonly", "the data directory", "yes")
}
