package client

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// evictionGuard protects the keys of a Queue, Sessions or Locks from eviction if its policy says so, and
// logs a warning if the server can evict them. It never fails a call, because queues and sessions
// also run on servers that have no prefix rules, and for users who may not set them.
type evictionGuard struct {
	c        *Client
	kind     string   // "queue", "sessions" or "locks": the log attribute that holds name
	name     string   // followed by a colon, it is the prefix to protect
	keys     []string // the keys, or the text that all of them start with
	volatile bool     // the keys have a TTL, so the volatile-* policies evict them too
	protect  bool

	due     atomic.Int64  // when the next check is due, in Unix ns; MaxInt64 while a check runs
	checked chan struct{} // closed after the first attempt at a check
	once    sync.Once     // closes checked
	warned  string        // the last warning; owned by the goroutine that runs the check
}

const (
	guardRetry   = 250 * time.Millisecond // after a temporary error
	guardRestore = 10 * time.Second       // between checks of a rule, which a restarted server may have lost
	guardRecheck = 5 * time.Minute        // between checks that can only log
)

// ensure starts a check if one is due. Callers wait only for the first attempt of the first check.
func (g *evictionGuard) ensure(ctx context.Context) {
	if !g.protect && !g.c.opts.logger.Enabled(ctx, slog.LevelWarn) {
		return
	}
	if due := g.due.Load(); due <= g.c.opts.now().UnixNano() && g.due.CompareAndSwap(due, math.MaxInt64) && !g.c.work(g.run) {
		g.release() // the client is closed
	}
	select {
	case <-g.checked:
	case <-ctx.Done():
	}
}

func (g *evictionGuard) release() { g.once.Do(func() { close(g.checked) }) }

// run checks until it has a result, and schedules the next check.
func (g *evictionGuard) run() {
	for {
		pause, done := g.check()
		if done {
			g.due.Store(g.c.opts.now().Add(pause).UnixNano())
		}
		if g.release(); done || !sleep(g.c.life, pause) {
			return
		}
	}
}

// check makes one attempt, and returns how long to wait before the next one.
func (g *evictionGuard) check() (pause time.Duration, done bool) {
	ctx, cancel := context.WithTimeout(g.c.life, g.c.opts.timeout)
	defer cancel()
	rules, ruleErr := g.c.prefixRules(ctx)
	if ruleErr == nil && g.protect {
		if ruleErr = g.setRules(ctx, rules); ruleErr == nil {
			g.warned = ""
			return guardRestore, true
		}
	}
	policy, err := "", ruleErr
	if ruleErr == nil || permanent(ruleErr) {
		policy, err = g.evictingPolicy(ctx, rules)
	}
	switch {
	case g.c.life.Err() != nil:
	case err != nil && !permanent(err) && g.protect:
		g.warn("client: cannot protect keys from eviction yet; retrying", "err", causeText(err))
		return guardRetry, false
	case err != nil && !permanent(err):
		return guardRestore, true
	case err != nil:
		g.warn("client: cannot check whether the server can evict these keys", "err", errors.Join(ruleErr, err))
	case policy == "":
		g.warned = ""
	case ruleErr == nil:
		g.warn("client: the server may evict queue, session or lock keys; to prevent this, set the Protect field in the policy of the queue, session store or locks", "policy", policy)
	default:
		g.warn("client: the server may evict queue, session or lock keys. To protect them, let this user run the PREFIX command (cached servers only), or set maxmemory-policy noeviction",
			"policy", policy, "err", ruleErr)
	}
	return guardRecheck, true
}

// warn logs a warning unless it repeats the previous one.
func (g *evictionGuard) warn(message string, args ...any) {
	if message != g.warned {
		g.warned = message
		g.c.opts.logger.Warn(message, append([]any{g.kind, g.name, "prefix", g.name + ":"}, args...)...)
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

// evictingPolicy returns the policy that can evict one of the keys, or "" if they are safe.
func (g *evictionGuard) evictingPolicy(ctx context.Context, rules []prefixRule) (string, error) {
	v, err := g.c.Do(ctx, "INFO", "memory")
	if err != nil {
		return "", err
	}
	info, err := v.Text()
	if err != nil {
		return "", err
	}
	for _, key := range g.keys {
		rule := evictionRuleFor(rules, g.c.opts.db, key)
		if rule.policy == "" {
			rule.policy = infoField(info, "maxmemory_policy")
		}
		limited := rule.hasQuota || infoField(info, "maxmemory") != "0"
		if limited && (strings.HasPrefix(rule.policy, "allkeys-") || g.volatile && strings.HasPrefix(rule.policy, "volatile-")) {
			return rule.policy, nil
		}
	}
	return "", nil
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
