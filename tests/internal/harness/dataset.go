package harness

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/peer"
)

// FillAllTypes creates keys of all types and sizes, with and without expiry.
func FillAllTypes(t *testing.T, c *peer.Client) {
	t.Helper()
	long := strings.Repeat("abcdefghij", 50)
	far := "4102444800000" // ms: the year 2100
	line := func(words string) { Must(t, c, strings.Fields(words)...) }
	for _, text := range []string{"", "0", "-7", "12345678901234567890", "9223372036854775807", "plain", long, "\x00\r\n\xff"} {
		Must(t, c, "SET", fmt.Sprintf("s:%.20q", text), text)
	}
	Must(t, c, "SET", "s:large", strings.Repeat(long, 500))
	Must(t, c, "SET", "s:ttl", "x", "PXAT", far)
	many := func(verb, key string, n, each int, element func(i int) []string) {
		for at := 0; at < n; at += each {
			words := []string{verb, key}
			for i := at; i < min(at+each, n); i++ {
				words = append(words, element(i)...)
			}
			Must(t, c, words...)
		}
	}
	word := func(i int) []string { return []string{fmt.Sprint("element:", i)} }
	number := func(i int) []string { return []string{fmt.Sprint(i * 7)} }
	pair := func(i int) []string { return []string{fmt.Sprint("f", i), fmt.Sprint(long[:i%60], i)} }
	scored := func(i int) []string { return []string{fmt.Sprint(float64(i) / 8), fmt.Sprint("m", i)} }
	for _, n := range []int{1, 20, 20_000} {
		many("RPUSH", fmt.Sprint("list:", n), n, 500, word)
		many("RPUSH", fmt.Sprint("listn:", n), n, 500, number)
		many("SADD", fmt.Sprint("set:", n), n, 500, word)
		many("SADD", fmt.Sprint("ints:", n), n, 500, number)
		many("HSET", fmt.Sprint("hash:", n), n, 500, pair)
		many("ZADD", fmt.Sprint("zset:", n), n, 500, scored)
	}
	Must(t, c, "RPUSH", "list:long", strings.Repeat(long, 40), "short", strings.Repeat("y", 70_000))
	line("ZADD zset:edges -inf a +inf b 0 c -0.5 d 1024.125 e")
	line("SADD set:mixed 1 two 3")
	for i := range 300 {
		words := []string{"XADD", "stream", fmt.Sprintf("%d-%d", 1000+i/3, i), "name", fmt.Sprint("n", i), "n", fmt.Sprint(i)}
		if i%50 == 7 {
			words = append(words, "more", long[:i])
		}
		Must(t, c, words...)
	}
	line("XDEL stream 1000-1 1050-150")
	line("XGROUP CREATE stream g 1010-30")
	line("XREADGROUP GROUP g alice COUNT 20 STREAMS stream >")
	line("XREADGROUP GROUP g bob COUNT 5 STREAMS stream >")
	line("XACK stream g 1010-31")
	line("XGROUP CREATE stream h $")
	line("XGROUP CREATECONSUMER stream h idle")
	line("XADD stream:one * only field")
	line("XADD stream:none * a b")
	line("XTRIM stream:none MAXLEN 0")
	line("PEXPIREAT list:20 " + far)
	line("PEXPIREAT hash:20000 " + far)
	line("SELECT 9")
	line("SET other database")
	line("SELECT 0")
}

// Contents describes every key in databases 0 and 9. Equal data gives equal descriptions.
func Contents(t *testing.T, c *peer.Client) map[string]string {
	t.Helper()
	all := map[string]string{}
	for _, db := range []string{"0", "9"} {
		Must(t, c, "SELECT", db)
		for _, k := range Must(t, c, "KEYS", "*").([]any) {
			key := Text(k)
			kind := Text(Must(t, c, "TYPE", key))
			var held []string
			switch kind {
			case "string":
				held = []string{Text(Must(t, c, "GET", key))}
			case "list":
				held = Texts(Must(t, c, "LRANGE", key, "0", "-1"))
			case "set":
				held = Texts(Must(t, c, "SMEMBERS", key))
				slices.Sort(held)
			case "zset":
				held = Texts(Must(t, c, "ZRANGE", key, "0", "-1", "WITHSCORES"))
			case "stream":
				held = []string{fmt.Sprintf("%s", Must(t, c, "XRANGE", key, "-", "+"))}
				full := Must(t, c, "XINFO", "STREAM", key, "FULL", "COUNT", "0")
				held = append(held, stableStreamInfo(full))
			case "hash":
				held = Texts(Must(t, c, "HGETALL", key))
				pairs := make([]string, 0, len(held)/2)
				for i := 0; i < len(held); i += 2 {
					pairs = append(pairs, held[i]+"="+held[i+1])
				}
				slices.Sort(pairs)
				held = pairs
			}
			all[db+" "+key] = fmt.Sprint(kind, " ", Must(t, c, "PEXPIRETIME", key), " ", strings.Join(held, ","))
		}
	}
	Must(t, c, "SELECT", "0")
	return all
}

// stableStreamInfo formats a reply of XINFO STREAM FULL without the fields that depend on the
// server's encoding or clock.
func stableStreamInfo(v any) string {
	list, ok := v.([]any)
	if !ok {
		return Text(v)
	}
	var b strings.Builder
	for i := 0; i < len(list); i++ {
		switch Text(list[i]) {
		case "radix-tree-keys", "radix-tree-nodes", "active-time", "entries":
			i++
			continue
		}
		b.WriteString(stableStreamInfo(list[i]) + " ")
	}
	return b.String()
}

// ExpectContents compares two results of Contents.
func ExpectContents(t *testing.T, got, want map[string]string) {
	t.Helper()
	if len(got) != len(want) || len(want) == 0 {
		t.Errorf("%d keys, want %d", len(got), len(want))
	}
	for key, w := range want {
		if g := got[key]; g != w {
			t.Errorf("%q: %.100q, want %.100q", key, g, w)
		}
	}
}

// NormalizeContents removes from a result of Contents what may differ between a primary and its
// replica: the formatting of scores, and the local state of consumer groups. It modifies all.
func NormalizeContents(all map[string]string) map[string]string {
	for key, held := range all {
		switch kind, rest, _ := strings.Cut(held, " "); kind {
		case "zset":
			words := strings.Split(rest, ",")
			for i := 1; i < len(words); i += 2 {
				if f, err := strconv.ParseFloat(words[i], 64); err == nil {
					words[i] = fmt.Sprint(f)
				}
			}
			all[key] = kind + " " + strings.Join(words, ",")
		case "stream":
			all[key] = deliveryTime.ReplaceAllString(localGroupFields.ReplaceAllString(held, ""), "$1$2 -")
		}
	}
	return all
}

// localGroupFields matches the fields of a consumer group that Redis does not replicate.
var localGroupFields = regexp.MustCompile(`(seen-time|entries-read|lag) (\d+|<nil>) `)

// deliveryTime matches the delivery time of a pending entry, which a Redis replica takes from its own clock.
var deliveryTime = regexp.MustCompile(`(\d{13}-\d+)( alice| bob)? \d{13}`)

// FlushGroupScript makes the same calls as the flush script of WordPress's object cache: it declares no
// keys, keeps the cursor as a Lua number and deletes one key at a time.
const FlushGroupScript = `
redis.replicate_commands()
local cursor, deleted = 0, 0
repeat
	local page = redis.call('SCAN', cursor, 'MATCH', ARGV[1])
	for _, key in ipairs(page[2]) do
		deleted = deleted + redis.call('DEL', key)
	end
	cursor = tonumber(page[1])
until cursor == 0
return deleted`
