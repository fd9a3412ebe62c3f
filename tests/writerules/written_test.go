package writerules

import (
	"slices"
	"strings"

	"github.com/cachedserver/cached/server/value"
)

// writtenScenarios covers the commands that name no key, or that need a token or a payload.
func (d *deployment) writtenScenarios() map[string]*scenario {
	const library = "#!lua name=lib\nredis.register_function('f', function() return 1 end)"
	words, c := strings.Fields, d.admin()
	set := []call{words("SET <key0> v")}
	leased := []call{words("LEASE <key0> FOR 3600000")}
	tagged := []call{words("LEASEFILL <key0> * VALUE v TAGS 1 tag")}
	loaded, unloaded := []call{{"FUNCTION", "LOAD", "REPLACE", library}}, []call{words("FUNCTION FLUSH")}
	functions, prefixes := words("FUNCTION LIST"), words("PREFIX LIST")

	c.pipeline(loaded[0], words("SET string v"), words("BF.ADD filter a"))
	libraries, chunk := text(c.must("FUNCTION", "DUMP")), c.must("BF.SCANDUMP", "filter", "0").Elems
	mirror := append(words("MIRROR APPLY <key0> 7 8 1000 0"), text(c.must("DUMP", "string")))
	lease := value.Lease{Form: value.Filled}
	filled := make([]byte, lease.Len())
	lease.Put(filled)

	return map[string]*scenario{
		"bf.loadchunk": {setup: leased, call: call{"BF.LOADCHUNK", "<key0>", text(chunk[0]), text(chunk[1])}},
		"migrate":      {setup: set, call: words("MIGRATE 127.0.0.1 <port> <key0> 0 100000 REPLACE"), standaloneOnly: true, flags: []string{"noscript"}},

		"lease":        {call: leased[0]},
		"mlease":       {keys: 2, call: words("MLEASE 3600000 <key0> <key1>")},
		"leaseextend":  {setup: leased, call: words("LEASEEXTEND <key0> <token> 3000000")},
		"leasefill":    {setup: leased, call: words("LEASEFILL <key0> <token> VALUE v")},
		"leasehold":    {keys: 2, setup: append(leased, words("SET <key1> v")), call: words("LEASEHOLD 600000 <key0> <key1>")},
		"leasegiveup":  {setup: leased, call: words("LEASEGIVEUP <key0> <token>")},
		"leaserestore": {keys: 2, setup: leased, call: call{"LEASERESTORE", "<key0>", string(filled) + "a", "<key1>", string(filled) + "b"}},

		"mirror|apply":      {call: mirror, clusterOnly: true},
		"mirror|drop":       {setup: []call{mirror}, call: words("MIRROR DROP <key0> 7 2000"), clusterOnly: true},
		"mirror|invalidate": {setup: set, call: words("MIRROR INVALIDATE <key0>")},

		"flushall":      {global: true, allPartitions: true, setup: set, call: words("FLUSHALL")},
		"flushdb":       {global: true, allPartitions: true, setup: set, call: words("FLUSHDB")},
		"rm":            {global: true, setup: set, call: words("RM 0 MATCH <key0> COUNT 4096")},
		"swapdb":        {global: true, standaloneOnly: true, setup: set, call: words("SWAPDB <db> <nextdb>")},
		"invalidatetag": {global: true, allPartitions: true, setup: tagged, call: words("INVALIDATETAG tag")},
		"mirror|tag":    {global: true, allPartitions: true, setup: tagged, call: words("MIRROR TAG tag")},

		"prefix|set":   {global: true, allPartitions: true, probe: prefixes, setup: []call{words("PREFIX DEL a:")}, call: words("PREFIX SET a: TTL 1000")},
		"prefix|setdb": {global: true, allPartitions: true, probe: prefixes, setup: []call{words("PREFIX DELDB 14")}, call: words("PREFIX SETDB 14 POLICY noeviction")},
		"prefix|deldb": {global: true, allPartitions: true, probe: prefixes, setup: []call{words("PREFIX SETDB 15 POLICY noeviction")}, call: words("PREFIX DELDB 15")},
		"prefix|del":   {global: true, allPartitions: true, probe: prefixes, setup: []call{words("PREFIX SET b: TTL 1000")}, call: words("PREFIX DEL b:")},

		"function|load":    {global: true, probe: functions, setup: unloaded, call: loaded[0]},
		"function|restore": {global: true, probe: functions, setup: unloaded, call: call{"FUNCTION", "RESTORE", libraries}},
		"function|delete":  {global: true, probe: functions, setup: loaded, call: words("FUNCTION DELETE lib")},
		"function|flush":   {global: true, probe: functions, setup: loaded, call: unloaded[0]},
	}
}

// exemptions lists the commands that change a key and by design do not trigger a rule.
var exemptions = []struct {
	rules    []string
	commands string
}{
	// As in Redis, a change of a stream's groups or counters is not a change of the key.
	{[]string{ruleWatch, ruleTracking, ruleInvalidations}, "xgroup|create xgroup|createconsumer xgroup|delconsumer xgroup|destroy xgroup|setid xsetid"},
	{[]string{ruleWatch, ruleTracking, ruleInvalidations, ruleEvents}, "xack xclaim xautoclaim xreadgroup"},
	// As in Redis, PFDEBUG changes only the encoding, and both commands need only read permission.
	{[]string{ruleWatch, ruleTracking, ruleInvalidations, ruleEvents}, "pfdebug"},
	{[]string{ruleKeyACL}, "pfdebug xreadgroup"},
	// As in Redis, whole databases have no keyspace events.
	{[]string{ruleEvents}, "flushall flushdb swapdb"},
	// See docs/develop/read-through.md for tags and fills.
	{[]string{ruleTracking, ruleEvents}, "invalidatetag mirror|tag"},
	{[]string{ruleInvalidations}, "leasefill leaserestore"},
	{[]string{ruleLeases}, "leaseextend"},
}

func (s *scenario) exempt(rule string) bool {
	// As in Redis, a BITFIELD whose writes all overflow still extends the string, without an event.
	if rule == ruleEvents && s.name == "bitfield" && slices.ContainsFunc(s.call, func(a string) bool { return strings.EqualFold(a, "FAIL") }) {
		return true
	}
	for _, e := range exemptions {
		if slices.Contains(e.rules, rule) && slices.Contains(strings.Fields(e.commands), s.name) {
			return true
		}
	}
	return false
}
