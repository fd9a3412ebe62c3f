package clustersetup

import (
	"time"

	"github.com/cachedserver/cached/server/config"
)

// CallTimeout is how long a call may wait for a leader.
func CallTimeout(cfg *config.Config) time.Duration {
	return time.Duration(cfg.Int("cluster-write-timeout")) * time.Second
}
