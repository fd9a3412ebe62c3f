package shard

import (
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
)

// MayBlock is true: a transaction waits for a majority.
func (l *Log) MayBlock() bool { return true }

// PerformEvictions leaves it to the leaders of partitions to make room, before they propose.
func (l *Log) PerformEvictions(int64) engine.EvictStatus { return engine.EvictOK }

// EnforceQuotas leaves quotas to the leaders, too.
func (l *Log) EnforceQuotas(int64, *command.Command, [][]byte) (engine.EvictStatus, string) {
	return engine.EvictOK, ""
}

// Expire does nothing: see expireAll.
func (l *Log) Expire(int64) (more bool) { return false }

// Maintain compacts and releases abandoned captures, and evicts nothing.
func (l *Log) Maintain(now int64) (more bool) {
	l.host.Keyspace.ExpireCaptures(now)
	return l.host.Engine.Compact(now)
}
