package backupsource

import (
	"github.com/cachedserver/cached/internal/retention"
	"github.com/cachedserver/cached/server/backup"
)

// Retention returns the node's eviction and persistence settings, including its prefix rules.
func (s *Source) Retention() retention.Settings {
	b := backup.Shared{Retention: s.configuredRetention()}
	s.copier.describe(&b, false)
	return b.RetentionWithRules()
}

func (s *Source) configuredRetention() retention.Settings {
	cfg := s.o.Config
	snapshots := retention.Snapshots(cfg.SavesReplicas(), true)
	if _, standalone := s.copier.(standaloneCopier); standalone {
		snapshots = retention.Snapshots(len(cfg.SaveRules()) > 0, false)
	}
	return retention.Settings{
		Policy: cfg.String("maxmemory-policy"), Unlimited: cfg.Int("maxmemory") == 0,
		AppendOnly: cfg.String("appendonly"), Fsync: cfg.String("appendfsync"), Snapshots: snapshots,
	}
}
