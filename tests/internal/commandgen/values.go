package commandgen

import (
	"strconv"
	"strings"

	"github.com/cachedserver/cached/server/command"
)

// pool holds the values of one kind of argument.
type pool struct {
	usual, unusual []string
	generate       func(*Generator) string // replaces usual
}

// values builds a pool from two lists separated by spaces.
func values(usual, unusual string) pool {
	return pool{usual: strings.Fields(usual), unusual: strings.Fields(unusual)}
}

const (
	maxInt = "9223372036854775807"
	minInt = "-9223372036854775808"
	maxID  = "18446744073709551615-18446744073709551615"

	badTimes = "0 -1 x " + maxInt
)

var (
	texts = pool{
		usual:   []string{"a", "b", "c", "a", "b", "d", "e", "1", "2", "10", "-5", "1.5", "hello world", strings.Repeat("long", 17)},
		unusual: []string{"", "-0", "01", " 1", "1e2", "\xff\x00\r\n", maxInt, minInt},
	}
	integers = values("0 1 2 3 -1 -2 10", "x 1.0 -100 "+maxInt+" "+minInt)
	counts   = values("1 2 3 10", "0 -1 -3 x")
	scores   = values("0 1 2 3 -1 1.5 -2.25 10", "inf -inf nan x 1e3")
	ranges   = values("0 1 2 -1 (1 (3 5 -inf +inf", "x ( nan")
	lexical  = values("- + - + [a (a [b (c [d", "x [")
	anyRange = pool{unusual: []string{"x", "(1", "[a", "0"}, generate: func(g *Generator) string {
		return g.pick([]pool{integers, ranges, lexical}[g.repeats-1].usual...) // both ends have the same kind
	}}
	ids          = values("1-1 2-1 3-1 4-1 5-1 2 0 9-0", "x 0-1 - + "+maxID)
	idRanges     = "1-1 (1-1 2 3-1 (4-1 9"
	lengths      = pool{unusual: []string{"0", "-1", "x", "100"}, generate: func(g *Generator) string { return strconv.Itoa(g.repeats) }}
	millis       = pool{unusual: strings.Fields(badTimes), generate: func(g *Generator) string { return g.seconds() + "000" }}
	sortPatterns = pool{generate: func(g *Generator) string {
		if !g.SortPatterns {
			return g.pick("#", "nosort")
		}
		key := g.Key(g.cmd.Group)
		return g.pick("#", "nosort", key[:len(key)-1]+"*", key[:len(key)-1]+"*->a")
	}}
	dbs      = values("0 1", "-1 16 x")
	distance = values("10 200 500 1000", "0 -1 x")
)

// pools is indexed by an argument's name, token or type; see poolFor.
var pools = map[string]pool{
	"string": texts, "integer": integers, "double": scores,
	"pattern": values("* * a* ? [a-c] *1 *[^a]", `\a [`),
	"count":   counts, "limit": counts, "lrem count": integers,
	"numkeys": lengths, "numfields": lengths, "numids": lengths, "numtags": lengths, "num-vertices": lengths,
	"db": dbs, "index1": dbs, "index2": dbs,
	"cursor":       values("0", "x"),
	"generic type": values("string hash list set zset stream", "STRING"),

	"seconds":      {unusual: strings.Fields(badTimes), generate: (*Generator).seconds},
	"milliseconds": millis, "ttl": millis,
	"unix-time-seconds":      values("33177117420 33177117421 33177200000", "1 1 1 "+badTimes),
	"unix-time-milliseconds": values("33177117420000 33177117420500 33177200000001", "1 1 1 "+badTimes),
	"timeout":                values("0.002", "-1 x"),
	"BLOCK":                  values("1", "-1 x"),

	"digest":      values("e6c632b61e964e1f 0123456789abcdef", "x"), // the first is the digest of "a"
	"lower-bound": integers, "upper-bound": values("2 10 12 100", "x -5 1.5 "+maxInt),
	"string offset": values("0 1 5 70", "-1 x"),
	"serialized-value": {
		usual:   []string{"\x00\xc0\n\t\x00\xbem\x06\x89Z(\x00\n"}, // the string "10"
		unusual: []string{"x", ""},
	},

	"bit": values("0 1", "2 -1 x"), "setbit value": values("0 1", "2 -1 x"), "bitfield value": values("0 1 -1 100 300", "x "+maxInt),
	"bitmap offset": values("0 1 7 8 13 100", "#1 #2 -1 x"),
	"encoding":      values("u8 i8 i5 u4 u1 i16 u63 i64", "u64 i65 x"),

	"pfdebug subcommand": values("GETREG ENCODING TODENSE DECODE", "x"),

	"min": ranges, "max": ranges, "zincrby increment": scores, "weight": scores,
	"zrange start": anyRange, "zrange stop": anyRange, "zrangestore min": anyRange, "zrangestore max": anyRange,
	"sort pattern": sortPatterns, "sort_ro pattern": sortPatterns,

	"longitude": {unusual: []string{"181", "x"}, generate: func(g *Generator) string { return g.coordinate(12) }},
	"latitude":  {unusual: []string{"-86", "x"}, generate: func(g *Generator) string { return g.coordinate(36) }},
	"radius":    distance, "width": distance, "height": distance,

	"group": values("g g g h", ""), "consumer": values("alice bob", ""),
	"id": ids, "lastid": ids, "last-id": ids, "max-deleted-id": ids, "stream-id": ids,
	"xadd id":       values("5-1 5-* 6 7-1 9-* 9-*", "0-0 1-1 x "+maxID),
	"xread id":      values("0 1-1 3 $ +", "x >"),
	"xreadgroup id": values("> > > 0 1-1", "x $"),
	"stream start":  values("- - - "+idRanges, "x + (-"),
	"stream end":    values("+ + + "+idRanges, "x - (0-0"),
	"threshold":     values("0 1 2 3 5", "-1 x 2-1"),
	"min-idle-time": values("0 0 100000000", "-1 x"),
	"xclaim ms":     values("0 500000000", "-1 x"),

	"path":       values("$ $ $.n $.s $.a $.b $.o $..n .a .n $.a[0] $.*", "$.x.y $[ x"),
	"json value": values(`1 2.5 "s" true null [1,2] {"n":1}`, "{ x"),
	"json type":  values("FP32 FP64", "x"),
	"error-rate": values("0.01 0.1", "0 1 x"), "error": values("0.01 0.1", "0 1 x"),
	"capacity": counts, "expansion": counts,

	"lease-time": millis, "stale-time": millis, "error-time": millis, "load-time": counts, "wait-time": values("0", "x"),
	"percent": counts, "hundredths": counts,
}

// poolFor returns the most specific pool for an argument. Every type has a pool, so a new command
// needs an entry only if those values never make it succeed.
func poolFor(cmd *command.Command, arg command.Arg) pool {
	if strings.Contains(cmd.Name, "LEX") && (arg.Name == "min" || arg.Name == "max") {
		return lexical
	}
	for _, name := range []string{cmd.FullName() + " " + arg.Name, cmd.Group + " " + arg.Name, arg.Token, arg.Name, string(arg.Type)} {
		if p, ok := pools[name]; ok {
			return p
		}
	}
	return pools["unix-time-milliseconds"] // the remaining type is unix-time
}

// coordinate returns one of many values, so that members do not tie when sorted by distance.
func (g *Generator) coordinate(from float64) string {
	return strconv.FormatFloat(from+4*g.Rand.Float64(), 'f', 6, 64)
}

var fixtures = map[string][]string{
	"string":      {"SET 10"},
	"hash":        {"HSET a 1 b 2.5 c text"},
	"list":        {"RPUSH a b 1 c a 2"},
	"set":         {"SADD a b 1 2"},
	"sorted-set":  {"ZADD 1 a 2 b 2 c 3 d"},
	"geo":         {"GEOADD 13.361389 38.115556 a 15.087269 37.502669 b 14.1 37.2 c"},
	"hyperloglog": {"PFADD a b c"},
	"bloom":       {"BF.MADD a b"},
	"json":        {`JSON.SET $ {"n":1,"s":"text","a":[1,2],"b":true,"o":{"n":2}}`},
	"stream":      {"XADD 1-1 a 1", "XADD 2-1 b 2", "XADD 3-1 c 3", "XADD 4-1 a 4"},
}

// Populate returns calls that create key with the members, fields or entries that generated calls
// of the group refer to. Groups without a data type of their own get a string.
func Populate(group, key string) (calls [][]string) {
	lines, ok := fixtures[group]
	if !ok {
		lines = fixtures["string"]
	}
	for _, line := range lines {
		words := strings.Fields(line)
		calls = append(calls, append([]string{words[0], key}, words[1:]...))
	}
	if group == "stream" {
		calls = append(calls, []string{"XGROUP", "CREATE", key, "g", "0"},
			[]string{"XREADGROUP", "GROUP", "g", "alice", "COUNT", "2", "STREAMS", key, ">"})
	}
	return calls
}
