package differential

import (
	"slices"
	"strings"
	"time"

	"github.com/cachedserver/cached/protocol"
)

// hllMarker is in the name of keys that only HyperLogLog commands use.
const hllMarker = "hll"

// deterministic returns calls that run c in such a way that any two correct servers hold the same
// data afterwards. A command that picks random elements follows a command that lists the candidates.
func deterministic(c call) []call {
	if c.row() == nil {
		return []call{c}
	}
	switch {
	case c.is("SPOP"):
		return []call{{"SMEMBERS", c[1]}, c, {"SCARD", c[1]}, {"DEL", c[1]}}
	case c.is("SRANDMEMBER"):
		return []call{{"SMEMBERS", c[1]}, c}
	case c.is("HRANDFIELD"):
		return []call{{"HGETALL", c[1]}, c}
	case c.is("ZRANDMEMBER"):
		return []call{{"ZRANGE", c[1], "0", "-1", "WITHSCORES"}, c}
	case c.is("SORT", "SORT_RO") && c.has("BY"): // with ALPHA, equal weights have no order
		return []call{{"TYPE", c[1]}, c.without("ALPHA")}
	case c.is("SET") && c.has("IFDEQ", "IFDNE") && c.has("X"): // with GET and an invalid digest, Redis 8.8 replies twice
		return []call{c.without("GET")}
	case c.is("RANDOMKEY"):
		return []call{{"KEYS", "*"}, c}
	case c.is("SCAN", "HSCAN", "SSCAN", "ZSCAN"): // one call finishes the iteration
		return []call{slices.Concat(c, call{"COUNT", "100000"})}
	case c.is("XREADGROUP") && c.has("CLAIM"): // delivery times decide which entries fall within COUNT
		streams := slices.IndexFunc(c, func(word string) bool { return strings.EqualFold(word, "STREAMS") })
		return []call{slices.Concat(c[:streams], call{"COUNT", "0"}, exposeClaims(c)[streams:])}
	case c.is("XADD") && c.has("*"): // an ID in the future makes the next ID independent of the clock
		return []call{{"XADD", c[1], "99999999999999-0", "a", "1"}, c, {"XINFO", "STREAM", c[1]}}
	case c.row().Group == "geo" && !c.is("GEOADD"):
		return deterministicGeo(c)
	case c.is("RESTORE", "RESTORE-ASKING") && c.has("IDLETIME"): // this case and the next expose an allowed difference immediately
		return []call{c, {"OBJECT", "IDLETIME", c[1]}}
	case c.is("XADD", "XTRIM") && c.has("~", "ACKED"):
		return []call{c, {"XLEN", c[1]}, {"XINFO", "STREAM", c[1]}}
	case strings.Contains(c[0], "LEX") && c[0][0] == 'Z' || c.has("BYLEX"): // defined only if all scores are equal
		key := c.keys()[len(c.keys())-1]
		return []call{equalizeScores(key), c}
	case c.is("PFCOUNT") && len(c) == 2 && !strings.Contains(c[1], hllMarker):
		return []call{{"PFCOUNT", c[1], c[1]}} // Redis would cache the count where string commands see it
	}
	return []call{c}
}

// exposeClaims reads only new entries if XREADGROUP names a stream twice and mixes ">" with other IDs. Mixed IDs
// cause an allowed difference, which a RESP3 script would hide because its table keeps one reply per stream.
func exposeClaims(c call) call {
	keys := slices.Sorted(slices.Values(c.keys()))
	first := len(c) - len(keys)
	if !slices.Contains(c[first:], ">") || len(slices.Compact(keys)) == len(keys) {
		return c
	}
	return slices.Concat(c[:first], slices.Repeat(call{">"}, len(keys)))
}

// deterministicGeo first removes members whose score is not a 52-bit geohash, because their position
// is undefined. It reads stored distances back, so that a difference is attributed to c.
func deterministicGeo(c call) []call {
	source := c[1]
	if c.is("GEOSEARCHSTORE") {
		source = c[2]
	}
	calls := []call{{"ZREMRANGEBYSCORE", source, "-inf", "(0"}, {"ZREMRANGEBYSCORE", source, "4503599627370496", "+inf"}, c}
	for _, arg := range c {
		if c.has("STOREDIST") && strings.HasPrefix(arg, keyPrefix) {
			calls = append(calls, call{"ZRANGE", arg, "0", "-1", "WITHSCORES"})
		}
	}
	return calls
}

// replicable is deterministic for a write that goes to a master. Redis replicates the effects of SPOP
// and stream commands, but each replica computes the results of other commands itself.
func replicable(c call) []call {
	if c.row() == nil || c.is("SPOP") || c.row().Group == "stream" {
		return []call{c}
	}
	if c.is("MSETEX") && c.count("EX", "PX", "EXAT", "PXAT") > 1 { // Redis 8.8 replicates it in a form that its own replicas reject
		return []call{{"PING"}}
	}
	calls := deterministic(c)
	for i, word := range c {
		switch { // stored distances differ in their last digits
		case !strings.EqualFold(word, "STOREDIST"):
		case c.is("GEOSEARCHSTORE"):
			calls = append(calls, equalizeScores(c[1]))
		case i+1 < len(c):
			calls = append(calls, equalizeScores(c[i+1]))
		}
	}
	return calls
}

func equalizeScores(key string) call { return call{"ZUNIONSTORE", key, "1", key, "AGGREGATE", "COUNT"} }

// normalize removes from both replies the parts that depend on chance, hash order or the clock.
func (e *exchange) normalize() {
	if isError(e.redis) || isError(e.cached) {
		return
	}
	for _, r := range []*protocol.Reply{&e.redis, &e.cached} {
		e.sort(r)
	}
	switch e.call[0] {
	case "SPOP", "SRANDMEMBER", "HRANDFIELD", "ZRANDMEMBER", "RANDOMKEY":
		candidates := map[string]bool{}
		walk(&e.previous, func(r *protocol.Reply) { candidates[string(r.Str)] = true })
		walkBoth(&e.redis, &e.cached, func(redis, cached *protocol.Reply) {
			if candidates[string(cached.Str)] || string(cached.Str) == "0" && candidates["-0"] {
				cached.Str = redis.Str
			}
		})
	case "SORT", "SORT_RO": // BY can leave a set in hash order
		if e.call.has("BY") && e.call.has("#", "NOSORT") && string(e.previous.Str) == "set" && len(e.redis.Elems) == len(e.cached.Elems) {
			e.cached.Elems = e.redis.Elems
		}
	case "TTL", "HTTL", "EXPIRETIME", "HEXPIRETIME":
		walkBoth(&e.redis, &e.cached, e.alignTime(time.Second))
	case "PTTL", "HPTTL", "PEXPIRETIME", "HPEXPIRETIME":
		walkBoth(&e.redis, &e.cached, e.alignTime(time.Millisecond))
	case "HELLO": // it describes the server, so only its RESP type is compared
		e.cached.Elems = e.redis.Elems
	case "OBJECT":
		if e.call.has("IDLETIME") {
			e.alignTime(time.Second)(&e.redis, &e.cached)
		}
	case "XPENDING", "XINFO", "XREADGROUP":
		redis, cached := streamTimes(&e.redis), streamTimes(&e.cached)
		for i := range min(len(redis), len(cached)) {
			e.alignTime(time.Millisecond)(redis[i], cached[i])
		}
	}
}

func (e *exchange) sort(r *protocol.Reply) {
	if e.context.scripted() { // maps and sets pass through Lua tables
		walk(r, func(r *protocol.Reply) {
			if r.Kind == protocol.MapKind {
				sortGroups(r.Elems, 2)
			}
		})
	}
	switch c := e.call; {
	case c.is("KEYS", "SMEMBERS", "SINTER", "SUNION", "SDIFF", "HKEYS", "HVALS"):
		sortGroups(r.Elems, 1)
	case c.is("HGETALL"):
		sortGroups(r.Elems, 2)
	case len(r.Elems) != 2:
	case c.is("SCAN", "SSCAN") || c.has("NOVALUES"):
		sortGroups(r.Elems[1].Elems, 1)
	case c.is("HSCAN", "ZSCAN"):
		sortGroups(r.Elems[1].Elems, 2)
	}
}

// alignTime returns a function that makes two times equal if the duration of the sequence explains
// their difference. Negative status codes and the generator's absolute times must match exactly.
func (e *exchange) alignTime(unit time.Duration) func(redis, cached *protocol.Reply) {
	const firstAbsoluteTime = 33177117420
	limit, tolerance := firstAbsoluteTime*int64(time.Second/unit), int64((e.elapsed+time.Second)/unit)
	return func(redis, cached *protocol.Reply) {
		low, high := min(redis.Int, cached.Int), max(redis.Int, cached.Int)
		if low >= 0 && high-low <= tolerance && (high < limit || strings.HasSuffix(e.call[0], "TTL")) {
			cached.Int = redis.Int
		}
	}
}

// streamTimes returns the idle and delivery times in a reply about a stream.
func streamTimes(reply *protocol.Reply) (times []*protocol.Reply) {
	walk(reply, func(r *protocol.Reply) {
		// A pending entry ends with a time and a delivery count.
		if n := len(r.Elems); n >= 3 && r.Elems[n-1].Kind == protocol.IntKind && r.Elems[n-2].Kind == protocol.IntKind {
			times = append(times, &r.Elems[n-2])
		}
		for i := 0; i+1 < len(r.Elems); i += 2 {
			switch string(r.Elems[i].Str) {
			case "idle", "inactive", "seen-time", "active-time":
				times = append(times, &r.Elems[i+1])
			}
		}
	})
	return times
}

// sortGroups sorts elems in groups of the given width.
func sortGroups(elems []protocol.Reply, width int) {
	groups := slices.Collect(slices.Chunk(elems, width))
	slices.SortStableFunc(groups, func(a, b []protocol.Reply) int { return strings.Compare(show(a[0]), show(b[0])) })
	copy(elems, slices.Concat(groups...))
}

func walk(r *protocol.Reply, visit func(*protocol.Reply)) {
	visit(r)
	for i := range r.Elems {
		walk(&r.Elems[i], visit)
	}
}

// walkBoth visits the elements that have the same position in both replies.
func walkBoth(a, b *protocol.Reply, visit func(a, b *protocol.Reply)) {
	visit(a, b)
	for i := range min(len(a.Elems), len(b.Elems)) {
		walkBoth(&a.Elems[i], &b.Elems[i], visit)
	}
}
