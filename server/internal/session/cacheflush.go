package session

import (
	"fmt"
	"slices"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/batch"
	"github.com/cachedserver/cached/server/store"
)

// checkFlush enforces the ACL rule +flushdb|cache. It decides once for the whole database, before any partition
// sees the command, so a refusal deletes nothing. MULTI is also checked when it queues the command, which aborts
// the whole transaction.
func (s *session) checkFlush(at checkContext, l *execContext, site *batch.Site, cmd *command.Command, args [][]byte) error {
	if !s.user().Rules().FlushesOnlyCaches(cmd, args) {
		return nil
	}

	var now int64
	if at == fromClient {
		now = l.call.Now
	} else {
		now = site.Call.Now
	}

	why := protectionOf(s.srv.ks, s.checkedDB(at, site))
	if why == "" {
		return nil
	}
	why += ". Check the database number in the cache's URL, or ask an operator to flush it"
	return s.srv.auth.DenyFlush(authConn{s}, cmd, why, at == inScript, now)
}

// protectionOf returns the reason why a database is not a cache, or "" if it is one.
//
// A database rule declares the whole database a cache. Prefix rules then protect keys from eviction only, because
// they apply to all databases, and a rule for the jobs in one must not prevent clearing another.
func protectionOf(ks *store.Keyspace, db int) string {
	if ks.IsCache(db) {
		return ""
	}

	rule := store.DatabaseRule(db)
	hasRule := slices.ContainsFunc(ks.CurrentRules(), func(p store.Prefix) bool { return p.Name == rule })
	if hasRule || !ks.EvictsValues() {
		return fmt.Sprintf("database %d is protected from eviction", db)
	}
	if len(ks.ProtectingPrefixes(db)) > 0 {
		return fmt.Sprintf("a prefix rule protects keys of database %d from eviction", db)
	}
	return ""
}
