package clustersetup

import (
	"time"

	"github.com/cachedserver/cached/server/config"
)

// CallTimeout is how long a call may wait for a leader.
func CallTimeout(cfg *config.Config) time.Duration {
	return time.Duration(cfg.Int("cluster-write-timeout")) * time.Second
}

// ClientPatience is how long clients wait: cluster-write-timeout where somebody has set it, for that
// is asking to wait, and else the usual time.
func ClientPatience(cfg *config.Config, usual time.Duration) time.Duration {
	if cfg.Given("cluster-write-timeout") {
		return CallTimeout(cfg)
	}
	return usual
}
