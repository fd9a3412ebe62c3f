package session

import (
	"fmt"
	"slices"
	"strings"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/batch"
	"github.com/cachedserver/cached/server/store"
)

// checkFlush enforces the ACL rule +flushdb|cache. It decides once for the whole database, before any partition
// sees the command, so a refusal deletes nothing. MULTI is also checked when it queues the command, which aborts
// the whole transaction.
func (s *session) checkFlush(at checkContext, l *execContext, site *batch.Site, cmd *command.Command, args [][]byte) error {
	db := s.checkedDB(at, site)
	if !s.user().Rules().FlushesOnlyCaches(db, cmd, args) {
		return nil
	}

	why := protectionOf(s.srv.ks, db)
	if why == "" {
		return nil
	}
	return s.denyUse(at, l, site, cmd,
		"may flush only a cache database, and "+why+". Check the database number in the cache's URL, or ask an operator to flush it")
}

// checkPrefixRule lets a user without alldbs change a prefix rule only to protect keys, as the SDK does. The new rule
// must keep the other options of the rule that it replaces or hides.
func (s *session) checkPrefixRule(at checkContext, l *execContext, site *batch.Site, cmd *command.Command, args [][]byte) error {
	if !s.user().Rules().OnlyProtects(cmd, args) {
		return nil
	}
	rule, err := command.ReadPrefix(args)
	if err != nil {
		return err
	}

	var allowed store.Prefix
	for _, p := range s.srv.ks.CurrentRules() {
		if strings.HasPrefix(rule.Name, p.Name) && len(p.Name) > len(allowed.Name) {
			allowed = p
		}
	}
	allowed.Policy = "noeviction"
	if command.SaidOf(&rule) == command.SaidOf(&allowed) {
		return nil
	}
	return s.denyUse(at, l, site, cmd,
		"may only add POLICY noeviction to a prefix, because its rule applies to all databases. Ask an operator to set this rule")
}

// denyUse logs a denied call, and returns its error reply. why continues a sentence about the user.
func (s *session) denyUse(at checkContext, l *execContext, site *batch.Site, cmd *command.Command, why string) error {
	if at == fromClient {
		return s.srv.auth.DenyUse(authConn{s}, cmd, why, false, l.call.Now)
	}
	return s.srv.auth.DenyUse(authConn{s}, cmd, why, at == inScript, site.Call.Now)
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
