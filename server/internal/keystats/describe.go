package keystats

import (
	"fmt"
	"strings"
	"time"

	"github.com/cachedserver/cached/internal/retention"
	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/store"
)

// describe returns the text of an explanation, which the command line and the console share.
// protected is set if the key's policy would keep it even under a memory limit.
func describe(x *activity.Explanation, protected bool) (facts []activity.Fact) {
	add := func(name, format string, args ...any) {
		facts = append(facts, activity.Fact{Name: name, Text: fmt.Sprintf(format, args...)})
	}
	when := func(ms int64) string { return fmt.Sprintf("%s (%v ago)", timestamp(ms), between(ms, x.Time)) }
	add("key", `"%s" in database %d`, x.Key, x.DB)
	switch x.State {
	case unknown:
		add("state", "unknown, because no replica of the key replied")
		return facts
	case hidden:
		add("state", "hidden: a stale, invalidated or unfilled read-through entry, which GET does not return")
	default:
		add("state", "%s", x.State)
	}
	switch v, r := x.Value, x.Record; {
	case v != nil:
		length := ""
		if v.Length != nil {
			length = fmt.Sprintf(" of length %d", *v.Length)
		}
		add("size", "%d bytes, a %s%s", v.Bytes, v.Type, length)
		if v.ExpiresAt == 0 {
			add("TTL", "none")
		} else {
			add("TTL", "%v, until %s", between(x.Time, v.ExpiresAt), timestamp(v.ExpiresAt))
		}
		add("evictable", "%s", evictability(x, protected))
	case x.Reset != nil && (r == nil || r.Last == nil || r.Last.Time < x.Reset.Time):
		add("cause", "cache partition %d was reset at %s, because it lost its replicas; that removed the key if it existed then", x.Reset.Partition, when(x.Reset.Time))
		if r != nil {
			add("records", "go back to %s", when(r.Since))
		}
	case r == nil:
		add("cause", "unknown, because removal-records is off or maxmemory is too small for any records")
	default:
		switch {
		case r.Database != nil && (r.Last != nil || r.Database.Time >= r.Since):
			add("cause", "the database was %s at %s; that removed the key if it existed then", r.Database.Cause, when(r.Database.Time))
			if r.Last != nil {
				add("earlier", "%s at %s", causeText(r.Last), when(r.Last.Time))
			}
		case r.Last != nil:
			add("cause", "%s at %s", causeText(r.Last), when(r.Last.Time))
			if x.Reset != nil {
				add("earlier", "cache partition %d, which may have held that tag set or counter, was reset at %s", x.Reset.Partition, when(x.Reset.Time))
			}
		default:
			add("cause", "no record: the key never existed, or was removed before the records begin")
			if r.Database != nil { // the key may have been recreated and removed since
				add("earlier", "the database was %s at %s", r.Database.Cause, when(r.Database.Time))
			}
		}
		if r.Last == nil {
			add("records", "go back to %s", when(r.Since))
		}
	}
	for _, db := range x.OtherDBs {
		add("elsewhere", "database %d has a key of this name", db)
	}
	switch m := x.Mirror; {
	case m != nil && m.Time > 1:
		add("mirror", "last changed at %s by %s", timestamp(m.Time), m.From)
	case m != nil:
		add("mirror", "copied from %s", m.From)
	}
	add("rule", "%s", ruleText(x.Rule))
	if len(x.Nodes) > 0 {
		add("nodes", "%s", strings.Join(x.Nodes, ", "))
	}
	return facts
}

func timestamp(ms int64) string { return time.UnixMilli(ms).UTC().Format("2006-01-02 15:04:05 UTC") }

func between(from, to int64) time.Duration {
	return time.UnixMilli(max(from, to)).Sub(time.UnixMilli(from)).Round(time.Second)
}

func causeText(r *activity.Removal) string {
	switch {
	case r.Cutoff:
		return "evicted together with a tag set or counter that could describe it"
	case r.Limit == "quota":
		return "evicted for the quota of its prefix"
	case r.Limit != "":
		return "evicted for " + r.Limit
	case r.Cause == "evicted":
		return "evicted for maxmemory or the quota of its prefix (the leader did not report which)"
	case r.Mirrored:
		return "deleted by the mirror of another cluster"
	case r.Cause == "deleted":
		return "deleted by a command"
	case r.Cause == "renamed":
		return "renamed or moved to another database"
	case r.Cause == "replayed":
		return "removed for an unknown reason, by a command that was replayed from the append-only file or a primary"
	}
	return r.Cause
}

func evictability(x *activity.Explanation, protected bool) string {
	switch {
	case x.Value.Evictable:
		return "yes, under the policy " + x.Policy
	case x.Policy == "noeviction":
		return "no, because its policy is noeviction"
	case protected && x.Policy == retention.ValuesOnly && x.Value.Type == "string":
		return "no, because it is an integer without a TTL and its policy is " + x.Policy
	case protected:
		return "no, because it has no TTL and its policy is " + x.Policy
	}
	return "no, because there is no memory limit"
}

func ruleText(r *activity.KeyRule) string {
	if r == nil {
		return "none"
	}

	subject := `prefix "` + r.Prefix + `"`
	db, forDatabase := store.RuleDatabase(r.Prefix)
	if forDatabase {
		subject = fmt.Sprint("database ", db)
	}
	switch {
	case r.Percent > 0:
		return fmt.Sprintf("%s, with a quota of %d%% of maxmemory", subject, r.Percent)
	case r.Quota > 0:
		return fmt.Sprintf("%s, with a quota of %d bytes", subject, r.Quota)
	case forDatabase:
		return subject
	}
	return subject + ", without a quota"
}
