package command

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
)

// TestNewOptionsAgreeWithNewerServers compares options that Redis 8 or Valkey 9 brought. Each is refused
// by the other family, so a server gets its own.
func TestNewOptionsAgreeWithNewerServers(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	for release, bin := range suite.NewerServers(t) {
		t.Run(release, func(t *testing.T) {
			call := generator.newOfRedis
			if strings.HasPrefix(release, "Valkey") {
				call = generator.newOfValkey
			}
			agrees(t, startProgram(t, bin), suite.Rounds(1_000, 5_000), call)
		})
	}
}

func (g generator) newOfRedis() []string {
	strings_, sets := []string{"a", "b", "c", "none"}, []string{"z1", "z2", "z3", "s", "none"}
	switch g.IntN(9) {
	case 0, 1:
		bits := make([]byte, g.IntN(12)*g.IntN(1000))
		for i := range bits {
			bits[i] = byte(g.Uint32())
		}
		return []string{"SET", g.pick("a", "b", "c"), string(bits)}
	case 2, 3:
		words := []string{"BITOP", g.pick("AND", "OR", "XOR", "DIFF", "DIFF1", "ANDOR", "ONE", "one", "TWO"), g.pick(strings_...)}
		for range 1 + g.IntN(5) {
			words = append(words, g.pick(strings_...))
		}
		return words
	case 4:
		return []string{"GET", g.pick(strings_...)}
	case 5:
		return []string{"ZADD", g.pick("z1", "z2", "z3"), g.pick("1", "-2.5", "inf", "-inf"), strconv.Itoa(g.IntN(20))}
	case 6:
		return []string{"SADD", "s", strconv.Itoa(g.IntN(20))}
	}
	words := []string{g.pick("ZUNION", "ZINTER"), "3", g.pick(sets...), g.pick(sets...), g.pick(sets...), "AGGREGATE", g.pick("COUNT", "count", "SUM")}
	if g.IntN(2) == 0 {
		words = append(words, "WEIGHTS", g.pick("2", "inf"), g.pick("-inf", "0"), "1.5")
	}
	if g.IntN(3) == 0 {
		words[0] += "STORE"
		return slices.Insert(words, 1, g.pick("z1", "z2"))
	}
	return append(words, "WITHSCORES")
}

func (g generator) newOfValkey() []string {
	switch g.IntN(8) {
	case 0, 1, 2:
		return []string{"GEOADD", "geo", g.coordinate(180), g.coordinate(85), "m" + strconv.Itoa(g.IntN(400))}
	case 3:
		return []string{"ZSCAN", "few", "0", g.case_("NOSCORES"), "COUNT", "100"}
	case 4:
		return []string{"ZADD", "few", strconv.Itoa(g.IntN(9)), strconv.Itoa(g.IntN(5))}
	case 5:
		return []string{"HSETEX", g.pick("h1", "h2"), g.pick("NX", "XX", "FXX", "KEEPTTL"), g.pick("NX", "XX", "xx"), "FIELDS", "1", g.pick("a", "b", "NX"), "v"}
	case 6:
		return []string{"DEL", g.pick("h1", "h2")}
	}
	n := 2 + g.IntN(5)
	words := []string{"GEOSEARCH", "geo", "BYPOLYGON", strconv.Itoa(n)}
	for range n {
		// Valkey 9.1 misses members of some polygons that span half the Earth. TestRangesMissNothingOfAPolygon has those.
		lon := g.coordinate(80)
		for lon == "180" || lon == "-180" {
			lon = g.coordinate(80)
		}
		words = append(words, lon, g.coordinate(85))
	}
	return append(words, g.pick("ASC", "DESC", "WITHHASH"), g.pick("WITHDIST", "WITHCOORD"))
}
