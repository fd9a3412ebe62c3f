package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// evictionGuard keeps the keys of a Queue, Sessions or Locks from eviction. If the server could evict them, the guard
// adds a prefix rule. If that is not possible, as in a cache database, it refuses new keys.
type evictionGuard struct {
	c        *Client
	kind     string   // "queue", "sessions" or "locks": the log attribute that holds name
	name     string   // followed by a colon, it is the prefix to protect
	keys     []string // the keys, or the text that all of them start with
	volatile bool     // the keys have a TTL; otherwise they are collections

	refusal  atomic.Pointer[error] // the result of the last complete check
	mirrored atomic.Bool           // the keys are safe, and the cluster has a mirror

	due      atomic.Int64  // when the next check is due, in Unix ns; MaxInt64 while a check runs
	checked  chan struct{} // closed after the first attempt at a check
	firstErr error         // of that attempt, if the server was unavailable; set before checked is closed
	once     sync.Once     // closes checked
	warned   string        // the last warning; owned by the goroutine that runs the check
}

const (
	guardRetry   = 250 * time.Millisecond // after the first temporary error; it doubles up to guardRecheck
	guardRecheck = 10 * time.Second       // a restarted server may have lost the rule
)

// ensure starts a check if one is due, and returns ErrEvictable if new keys would not be safe. Callers wait only for the
// first attempt of the first check. If the server is unavailable, they get its error instead of waiting a second time.
func (g *evictionGuard) ensure(ctx context.Context) error {
	if g.c.opts.allowEviction {
		return nil
	}
	g.maintain()

	select {
	case <-g.checked:
	default:
		select {
		case <-g.checked:
			if g.firstErr != nil {
				return g.firstErr
			}
		case <-ctx.Done():
		}
	}
	if err := g.refusal.Load(); err != nil {
		return *err
	}
	return nil
}

// maintain starts a check if one is due. It is for calls that continue even if the keys are not safe, because they use existing keys.
func (g *evictionGuard) maintain() {
	due := g.due.Load()
	if g.c.opts.allowEviction || due > g.c.opts.now().UnixNano() || !g.due.CompareAndSwap(due, math.MaxInt64) {
		return
	}
	if !g.c.work(g.run) {
		g.release(nil) // the client is closed
	}
}

// release ends the wait for the first attempt, whose result is err.
func (g *evictionGuard) release(err error) {
	g.once.Do(func() {
		if IsDown(err) || errors.Is(err, context.DeadlineExceeded) {
			g.firstErr = err
		}
		close(g.checked)
	})
}

// run checks until it has a result, and schedules the next check.
func (g *evictionGuard) run() {
	for pause := guardRetry; ; pause = min(2*pause, guardRecheck) {
		err := g.check()
		done := err == nil || errors.Is(err, ErrEvictable) || permanent(err)
		switch {
		case err == nil:
			g.warned = ""
			g.refusal.Store(nil)
		case g.c.life.Err() != nil:
		case errors.Is(err, ErrEvictable):
			g.warn("client: the server may evict queue, session or lock keys", err)
			g.refusal.Store(&err)
		case done:
			g.warn("client: cannot check whether the server can evict these keys", err)
		default:
			g.warn("client: cannot protect keys from eviction yet; retrying", err)
		}

		if done {
			g.due.Store(g.c.opts.now().Add(guardRecheck).UnixNano())
			g.release(nil)
			return
		}
		g.release(err)
		if !sleep(g.c.life, pause) {
			return
		}
	}
}

// check makes one attempt, and returns nil if the keys are safe.
func (g *evictionGuard) check() error {
	ctx, cancel := context.WithTimeout(g.c.life, g.c.opts.timeout)
	defer cancel()
	v, err := g.c.Do(Idempotent(ctx), "INFO", "memory", "persistence", "prefixes", "mirrors")
	if err != nil {
		return err
	}
	info, err := v.Text()
	if err != nil {
		return err
	}

	rules, err := g.c.prefixRules(ctx)
	if permanent(err) {
		rules = rulesInInfo(info) // an administrator may have set the rule
	} else if err != nil {
		return err
	}

	if isCacheDatabase(info, g.c.opts.db) {
		g.mirrored.Store(false)
		return failuref(ErrEvictable, nil, "database %d is a cache database, in which no rule can protect %s %q. %s",
			g.c.opts.db, g.kind, g.name, g.remedy(info, rules))
	}
	if policy := g.evictingPolicy(info, rules, g.c.opts.db); policy != "" {
		if err == nil {
			err = g.setRules(ctx, rules)
		}
		if permanent(err) {
			g.mirrored.Store(false)
			return failuref(ErrEvictable, err, "the policy %s can evict %s %q in database %d. %s. PREFIX failed",
				policy, g.kind, g.name, g.c.opts.db, g.remedy(info, rules))
		} else if err != nil {
			return err
		}
	}
	g.mirrored.Store(infoField(info, "mirror0") != "")
	return nil
}

// isCacheDatabase reports whether the text of INFO lists a database among those that the cluster may empty at any time.
func isCacheDatabase(info string, db int) bool {
	return slices.Contains(strings.Split(infoField(info, "cached_cache_databases"), ","), "db"+strconv.Itoa(db))
}

// remedy names a database in which the keys are safe, if there is one.
func (g *evictionGuard) remedy(info string, rules []prefixRule) string {
	for db := range len(rules) + 1 { // one of these has no rule
		if !isCacheDatabase(info, db) && g.evictingPolicy(info, rules, db) == "" {
			return fmt.Sprintf("Use a client for database %d", db)
		}
	}
	return "No database is safe, so set maxmemory-policy noeviction, or let this user run PREFIX on a cached server"
}

// warn logs a warning unless it repeats the previous one.
func (g *evictionGuard) warn(message string, err error) {
	if message != g.warned {
		g.warned = message
		g.c.opts.logger.Warn(message, g.kind, g.name, "prefix", g.name+":", "err", causeText(err))
	}
}

// setRules gives the keys the policy noeviction. A new rule hides rules with shorter prefixes, so
// it copies the options of the rule that applied before.
func (g *evictionGuard) setRules(ctx context.Context, rules []prefixRule) error {
	set := map[string]bool{}
	for _, key := range g.keys {
		rule := ruleFor(rules, key)
		if len(rule.prefix) <= len(g.name) {
			rule.prefix = g.name + ":"
		}
		if rule.policy == "noeviction" || set[rule.prefix] {
			continue
		}
		set[rule.prefix] = true
		if _, err := g.c.Do(Idempotent(ctx), "PREFIX", "SET", rule.prefix, rule.options, "POLICY", "noeviction"); err != nil {
			return err
		}
	}
	return nil
}

// evictingPolicy returns the policy that can evict one of the keys in a database, or "" if they are safe.
func (g *evictionGuard) evictingPolicy(info string, rules []prefixRule, db int) string {
	for _, key := range g.keys {
		rule := evictionRuleFor(rules, db, key)
		policy := cmp.Or(rule.policy, infoField(info, "cached_maxmemory_policy"), infoField(info, "maxmemory_policy"))
		limited := rule.hasQuota || infoField(info, "maxmemory") != "0"
		anyKey := strings.HasPrefix(policy, "allkeys-") || policy == "volatile-first"
		if limited && (anyKey || g.volatile && strings.HasPrefix(policy, "volatile-")) {
			return policy
		}
	}
	return ""
}

// rulesInInfo returns the rules in the text of INFO, without their options.
func rulesInInfo(info string) (rules []prefixRule) {
	for {
		line := infoField(info, "prefix"+strconv.Itoa(len(rules)))
		if line == "" {
			return rules
		}
		fields, _ := url.ParseQuery(strings.ReplaceAll(line, ",", "&")) // the server escapes the name
		rules = append(rules, prefixRule{prefix: fields.Get("name"), policy: fields.Get("policy"), hasQuota: fields.Get("quota") != "0"})
	}
}

// infoField returns the value of a field in the text of INFO, or "" if it is missing.
func infoField(info, name string) string {
	_, rest, _ := strings.Cut(info, "\n"+name+":")
	value, _, _ := strings.Cut(rest, "\r")
	return value
}

// prefixRule is an element of the reply to PREFIX LIST.
type prefixRule struct {
	prefix   string
	policy   string // "" if maxmemory-policy applies
	hasQuota bool
	options  []string // all options except POLICY, as arguments of PREFIX SET
}

// prefixRules returns the server's prefix rules.
func (c *Client) prefixRules(ctx context.Context) ([]prefixRule, error) {
	v, err := c.Do(Idempotent(ctx), "PREFIX", "LIST")
	if err != nil {
		return nil, err
	}
	list, err := v.Array()
	if err != nil {
		return nil, err
	}
	rules := make([]prefixRule, len(list))
	for i, one := range list {
		fields, err := one.Map()
		if err != nil {
			return nil, failuref(err, nil, "unexpected reply to PREFIX LIST")
		}
		field := func(name string) string {
			text, _ := fields[name].Text() // a missing field is an option that is not set
			return text
		}
		rule := prefixRule{prefix: field("prefix"), policy: field("policy"), hasQuota: field("quota") != ""}
		for _, name := range []string{"ttl", "stale", "iferror", "level", "quota"} {
			if value := field(name); value != "" && value != "0" {
				rule.options = append(append(rule.options, name), strings.Split(value, ":")...) // a level can be "bounded:500"
			}
		}
		rules[i] = rule
	}
	return rules, nil
}

// ruleFor returns the rule with the longest prefix of key, or the zero rule.
func ruleFor(rules []prefixRule, key string) (longest prefixRule) {
	for _, rule := range rules {
		if strings.HasPrefix(key, rule.prefix) && len(rule.prefix) > len(longest.prefix) {
			longest = rule
		}
	}
	return longest
}

// evictionRuleFor returns the rule that decides whether a key can be evicted, or the zero rule. The rule of a database
// is listed as "(db1)", and gives way only to prefixes with a policy or a quota.
func evictionRuleFor(rules []prefixRule, db int, key string) prefixRule {
	name := "(db" + strconv.Itoa(db) + ")"
	ofDatabase := slices.IndexFunc(rules, func(r prefixRule) bool { return r.prefix == name })
	if ofDatabase < 0 {
		return ruleFor(rules, key)
	}

	deciding := slices.DeleteFunc(slices.Clone(rules), func(r prefixRule) bool { return r.policy == "" && !r.hasQuota })
	if rule := ruleFor(deciding, key); rule.prefix != "" {
		return rule
	}
	return rules[ofDatabase]
}
