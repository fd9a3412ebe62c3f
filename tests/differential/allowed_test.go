package differential

import (
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cachedserver/cached/protocol"
)

// difference is a known difference from Redis 8.
type difference struct {
	documented string // a quotation from docs/start/compatibility.md
	scope      scope
	matches    func(exchange) bool
}

// scope states what a difference affects.
type scope int

const (
	replyOnly    scope = iota
	replyAndData       // if the call is a write
)

var allowedDifferences = []difference{
	{"An expired key is invisible immediately, and a timer deletes it.", replyOnly, func(e exchange) bool {
		return e.call.is("DBSIZE") && e.redis.Kind == e.cached.Kind &&
			e.sequenceHas(func(c call) bool { return strings.Contains(strings.ToUpper(c.String())+" ", "XAT 1 ") })
	}},
	{"This format does not record when each consumer was last active.", replyOnly, func(e exchange) bool {
		return e.target.partitions > 0 && e.call.is("XINFO") && !e.equalWithout(internalStreamFields...) &&
			e.equalWithout(append([]string{"active-time", "inactive"}, internalStreamFields...)...)
	}},
	{"PFCOUNT caches its result inside the string value.", replyOnly, func(e exchange) bool {
		redis, cached := string(e.redis.Str), string(e.cached.Str)
		return e.call.is("GET") && strings.HasPrefix(redis, "HYLL") && strings.Contains(e.call[1], hllMarker) &&
			len(redis) == len(cached) && redis[:8] == cached[:8] && redis[16:] == cached[16:]
	}},
	{"`HELP` subcommands are worded differently.", replyOnly, func(e exchange) bool {
		return e.call.has("HELP") && len(e.redis.Elems) > 0 && len(e.cached.Elems) > 0
	}},
	{"`DUMP` payloads and the sizes from `MEMORY USAGE` differ", replyOnly, func(e exchange) bool {
		return e.call.is("DUMP", "MEMORY") && e.redis.Kind == e.cached.Kind && !isError(e.redis)
	}},
	{"OBJECT REFCOUNT is always 1, because values are not shared.", replyOnly, func(e exchange) bool {
		return e.call.is("OBJECT") && e.call.has("REFCOUNT") && e.redis.Int > 1 && e.cached.Int == 1
	}},
	{"`OBJECT FREQ` works with the default eviction policy.", replyOnly, func(e exchange) bool {
		return failsWith(e.redis, "An LFU maxmemory policy is not selected") && e.cached.Kind == protocol.IntKind
	}},
	{"`cached` accepts some options from Valkey that Redis rejects: `GEOSEARCH BYPOLYGON`, `ZSCAN NOSCORES`, `HSETEX NX` and `HSETEX XX`.", replyAndData, func(e exchange) bool {
		return isError(e.redis) && (e.call.has("BYPOLYGON", "NOSCORES") || e.call.is("HSETEX") && e.call.has("NX", "XX"))
	}},
	{"`SORT` reads an empty string as 0 and skips leading spaces in a number", replyAndData, func(e exchange) bool {
		return failsWith(e.redis, "can't be converted into double") && !isError(e.cached) &&
			e.sequenceHas(func(c call) bool { return c.has("", " 1") || c.has("STORE") && c.has("GET") })
	}},
	{"A score of `-0` can be returned as `0`", replyOnly, func(e exchange) bool {
		return strings.Contains(e.call[0], "Z") && strings.Contains(show(e.redis)+show(e.cached), "-0") && e.sameNumbers(0)
	}},
	{"Geospatial coordinates have 17 decimal places, as in Redis 7.2.", replyOnly, func(e exchange) bool {
		return (e.call.is("GEOPOS") || e.call.has("WITHCOORD")) && e.sameNumbers(1e-15)
	}},
	{"`XINFO STREAM` omits the fields related to `XNACK` and to the `IDMP` option of `XADD`. The `radix-tree-*` values also differ from Redis's.", replyOnly, func(e exchange) bool {
		return e.call.is("XINFO") && e.equalWithout(internalStreamFields...)
	}},
	{"`SET` accepts only one condition.", replyAndData, func(e exchange) bool {
		return e.call.is("SET") && e.call.has("IFEQ", "IFNE", "IFDEQ", "IFDNE") &&
			e.call.count("NX", "XX", "IFEQ", "IFNE", "IFDEQ", "IFDNE") > 1 && failsWith(e.cached, "syntax error")
	}},
	{"Unlike Redis, `cached` checks this even if the key does not exist.", replyAndData, func(e exchange) bool {
		return e.call.has("IFDEQ", "IFDNE") && e.call.has("X") && failsWith(e.cached, "hexadecimal")
	}},
	{"`OBJECT ENCODING` can report a different encoding than Redis does for the same value.", replyOnly, func(e exchange) bool {
		return e.call.has("ENCODING") && e.call.is("OBJECT") && slices.ContainsFunc(encodingsByType, func(names []string) bool {
			return slices.Contains(names, string(e.redis.Str)) && slices.Contains(names, string(e.cached.Str))
		})
	}},
	{"`LSET` and `LINDEX` treat the list index as a 64-bit integer.", replyAndData, func(e exchange) bool {
		return e.origin.is("LSET", "LINDEX") && len(e.origin) > 2 && len(e.origin[2]) > 10 && !isError(e.redis) &&
			(failsWith(e.cached, "index out of range") || e.cached.Kind == protocol.NullKind || string(e.cached.Str) == "nil")
	}},
	{"`XREADGROUP CLAIM` claims them in ID order.", replyOnly, func(e exchange) bool {
		if !e.call.has("CLAIM") {
			return false
		}
		for _, reply := range []*protocol.Reply{&e.redis, &e.cached} {
			walk(reply, func(r *protocol.Reply) {
				if len(r.Elems) > 0 && len(r.Elems[0].Elems) == 4 {
					sortGroups(r.Elems, 1)
				}
			})
		}
		e.normalize()
		return equal(e.redis, e.cached)
	}},
	{"`cached` claims entries from every stream for which you passed `>`.", replyAndData, func(e exchange) bool {
		ids := e.call[len(e.call)-len(e.call.keys()):]
		explicit := slices.IndexFunc(ids, func(id string) bool { return id != ">" })
		return e.call.has("CLAIM") && explicit >= 0 && ids[explicit:].has(">") && !isError(e.redis) && !isError(e.cached)
	}},
	{"Trimming a stream with `~` can leave more or fewer entries than in Redis.", replyAndData, func(e exchange) bool {
		return e.origin.has("~") && !e.call.is("XADD") && !isError(e.redis) && !isError(e.cached)
	}},
	{"Trimming with `ACKED` can remove more acknowledged entries than in Redis.", replyAndData, func(e exchange) bool {
		return e.origin.is("XADD", "XTRIM") && e.origin.has("ACKED") && e.redis.Kind == e.cached.Kind &&
			(e.call.is("XTRIM") && e.cached.Int > e.redis.Int || e.call.is("XLEN") && e.cached.Int < e.redis.Int)
	}},
	{"Distances stored by `STOREDIST` can differ in their last digits", replyAndData, func(e exchange) bool {
		return e.origin.has("STOREDIST") && e.call.is("ZRANGE") && e.sameNumbers(1e-9)
	}},
	{"Both options are validated but ignored", replyAndData, func(e exchange) bool {
		restored := e.origin.is("RESTORE", "RESTORE-ASKING") || e.target.replica != nil
		return restored && e.call.is("OBJECT") && e.call.has("IDLETIME") && e.redis.Kind == e.cached.Kind && e.redis.Int > e.cached.Int
	}},
	{"`max-deleted-entry-id` from `0-0` to the placeholder `0-1`", replyAndData, func(e exchange) bool {
		return e.call.is("XINFO") && strings.Contains(show(e.cached), `"max-deleted-entry-id" "0-1"`) &&
			e.equalWithout(append([]string{"max-deleted-entry-id"}, internalStreamFields...)...)
	}},
	{"When `cached` replicates or restores such a stream, it instead assigns the entry to a consumer with an empty name.", replyOnly, func(e exchange) bool {
		return e.target.replica != nil && e.call.is("XINFO", "XPENDING") && e.equalWithoutUnnamedConsumer()
	}},
}

var encodingsByType = [][]string{
	{"int", "embstr", "raw"}, {"listpack", "quicklist"}, {"listpack", "skiplist"},
	{"intset", "listpack", "hashtable"}, {"listpack", "listpackex", "hashtable"},
}

var internalStreamFields = []string{
	"radix-tree-keys", "radix-tree-nodes", "idmp-duration", "idmp-maxsize", "pids-tracked", "iids-tracked", "iids-added", "iids-duplicates", "nacked-count",
}

func (e exchange) sequenceHas(match func(call) bool) bool {
	return slices.ContainsFunc(e.sequence, func(op operation) bool { return !op.changesLeader() && match(op.call) })
}

// equalWithout reports whether the replies are equal apart from the named fields, at any depth.
func (e exchange) equalWithout(fields ...string) bool {
	return equal(without(e.redis, fields), without(e.cached, fields))
}

func without(r protocol.Reply, fields []string) protocol.Reply {
	var kept []protocol.Reply
	for i := 0; i < len(r.Elems); i++ {
		if slices.Contains(fields, string(r.Elems[i].Str)) {
			i++
		} else {
			kept = append(kept, without(r.Elems[i], fields))
		}
	}
	r.Elems = kept
	return r
}

func (e exchange) equalWithoutUnnamedConsumer() bool {
	e.redis, e.cached = without(e.redis, internalStreamFields), without(e.cached, internalStreamFields)
	walk(&e.cached, func(r *protocol.Reply) {
		r.Elems = slices.DeleteFunc(r.Elems, func(consumer protocol.Reply) bool {
			for pair := range slices.Chunk(consumer.Elems, 2) {
				if len(pair) == 2 && show(pair[0])+show(pair[1]) == `"name"""` || e.call.is("XPENDING") && show(pair[0]) == `""` {
					return true
				}
			}
			return false
		})
	})
	field := ""
	walkBoth(&e.redis, &e.cached, func(redis, cached *protocol.Reply) {
		if field == "consumers" && cached.Int == redis.Int+1 { // XINFO GROUPS only counts them
			cached.Int--
		}
		if e.call.is("XPENDING") && field == "" && redis.Int == -1 { // the idle time follows the consumer's name
			cached.Int = -1
		}
		field = string(redis.Str)
	})
	e.normalize()
	return equal(e.redis, e.cached)
}

// sameNumbers reports whether the replies are equal if their strings are read as numbers.
func (e exchange) sameNumbers(relativeError float64) bool {
	clone := without(e.cached, nil)
	walkBoth(&e.redis, &clone, func(redis, cached *protocol.Reply) {
		x, errX := strconv.ParseFloat(string(redis.Str), 64)
		y, errY := strconv.ParseFloat(string(cached.Str), 64)
		if errX == nil && errY == nil && math.Abs(x-y) <= relativeError*math.Abs(x) {
			cached.Str = redis.Str
		}
	})
	return equal(e.redis, clone)
}

// TestAllowedDifferencesMatchTheManual checks that every entry is documented, and that every item
// of the manual's section on Redis 8 has an entry.
func TestAllowedDifferencesMatchTheManual(t *testing.T) {
	page, err := os.ReadFile("../../docs/start/compatibility.md")
	if err != nil {
		t.Fatal(err)
	}
	text := strings.ReplaceAll(string(page), "\n  ", " ")
	for _, d := range allowedDifferences {
		if !strings.Contains(text, d.documented) {
			t.Errorf("docs/start/compatibility.md does not contain %q", d.documented)
		}
	}
	_, section, found := strings.Cut(text, "\n## Compared with Redis 8\n")
	if !found {
		t.Fatal("docs/start/compatibility.md has no section on Redis 8")
	}
	section, _, _ = strings.Cut(section, "\n## ")
	for line := range strings.Lines(section) {
		listed := slices.ContainsFunc(allowedDifferences, func(d difference) bool { return strings.Contains(line, d.documented) })
		if strings.HasPrefix(line, "* ") && !listed {
			t.Errorf("allowedDifferences has no entry for %q", line)
		}
	}
}
