package limits

import (
	"fmt"
	"slices"
	"strings"
)

// payloadByte occurs only in payloads, so a client can count it instead of parsing replies.
const payloadByte = '='

// crowdKey holds the data of a source.
const crowdKey = keptPrefix + "crowd"

// source is a cause of temporary memory that many clients can multiply.
type source struct {
	name    string
	prepare [][]string // one client runs these first
	join    [][]string // every client runs these before the burst
	warm    [][]string // and then these, as one pipeline
	block   []string   // every client then waits in this command
	request [][]string // every client sends these at the same time
	trigger [][]string // one client sends these at that time
	want    int        // payload bytes that every client must receive; with 0, the clients do not read
	fewer   int        // if set, it divides the number of clients
	times   int        // if set, it multiplies the number of clients
	late    int        // the last bytes of the request, which follow after a pause
	synced  bool       // every client reads a snapshot after join
	tls     bool       // the clients always use TLS
	stalls  bool       // it takes seconds, so a brief run includes only one such source
	clients int        // if set, it replaces the number of clients
	remote  bool       // the trigger goes to another node
	outage  bool       // the leader is paused until it has been replaced, so the requests are retried
	with    []source   // further clients, which share the preparation and the trigger
}

func payload(n int) string { return strings.Repeat(string(payloadByte), n) }

func call(words ...string) [][]string { return [][]string{words} }

// numbered repeats words n times, and replaces each "#" with the number of the repetition.
func numbered(n int, words ...string) (calls [][]string) {
	for i := range n {
		c := slices.Clone(words)
		for k := range c {
			c[k] = strings.ReplaceAll(c[k], "#", fmt.Sprint(i))
		}
		calls = append(calls, c)
	}
	return calls
}

// variadic returns one command that consists of head and n numbered repetitions of words.
func variadic(head string, n int, words ...string) [][]string {
	return call(append(strings.Fields(head), slices.Concat(numbered(n, words...)...)...)...)
}

// crowdSources returns sources that move about size bytes per client. Floods amount to a quarter of maxMemory.
func crowdSources(size, clients, maxMemory int, cluster bool) []source {
	const k, itemSize = crowdKey, 200
	n := size / itemSize
	size = n * itemSize
	whole, item, flood := payload(size), payload(itemSize), maxMemory/4/size

	reply := func(name string, prepare [][]string, request ...string) source {
		return source{name: "reply-" + name, prepare: prepare, request: call(request...), want: size}
	}
	message := func(name string, join, trigger [][]string) source {
		return source{name: name, join: join, trigger: trigger, want: size}
	}
	upload := func(name string, request ...[][]string) source {
		return source{name: "upload-" + name, request: append(slices.Concat(request...), []string{"ECHO", payload(1)}), want: 1}
	}
	list, subscribe := variadic("RPUSH "+k, n, item), call("SUBSCRIBE", "news")
	longKeys, resp3 := variadic("MSET", n, k+"#"+item, "v"), []string{"HELLO", "3"}
	sources := []source{
		reply("string", call("SET", k, whole), "GET", k),
		reply("strings", variadic("MSET", 4, k+"#", payload(size/4)), variadic("MGET", 4, k+"#")[0]...),
		reply("field", call("HSET", k, "f", whole), "HGET", k, "f"),
		reply("hash", variadic("HSET "+k, n, "#", item), "HGETALL", k),
		reply("list", list, "LRANGE", k, "0", "-1"),
		reply("set", variadic("SADD "+k, n, "#"+item), "SMEMBERS", k),
		reply("zset", variadic("ZADD "+k, n, "#", "#"+item), "ZRANGE", k, "0", "-1"),
		reply("stream", numbered(n, "XADD", k, "*", "f", item), "XRANGE", k, "-", "+"),
		reply("json", call("JSON.SET", k, "$", `["`+whole+`"]`), "JSON.GET", k),
		reply("script", call("SET", k, whole), "EVAL", "return redis.call('GET', KEYS[1])", "1", k),
		reply("undeclared", call("SET", k, whole), "EVAL", "return redis.call('GET', ARGV[1])", "0", k),
		reply("getex", call("SET", k, whole), "GETEX", k, "EX", "600"),
		reply("hgetex", call("HSET", k, "f", whole), "HGETEX", k, "EX", "600", "FIELDS", "1", "f"),
		reply("old-value", call("SET", k, whole), "SET", k, "v", "NX", "GET"),
		{name: "reply-pipeline", prepare: call("SET", k, payload(size/10)), request: numbered(3000, "GET", k), want: 300 * size, clients: 1},
		{name: "reply-unread", prepare: list, request: numbered(50, "LRANGE", k, "0", "-1"), fewer: 20},

		message("message-large", subscribe, call("PUBLISH", "news", whole)),
		message("message-small", subscribe, numbered(n, "PUBLISH", "news", item)),
		message("message-sharded", call("SSUBSCRIBE", "news"), call("SPUBLISH", "news", whole)),
		message("message-patterns", call("PSUBSCRIBE", "new[s#]"), call("PUBLISH", "news", whole)),
		{name: "message-unread", join: subscribe, trigger: numbered(flood, "PUBLISH", "news", whole), fewer: 20},
		{
			name: "keyspace-events", prepare: call("CONFIG", "SET", "notify-keyspace-events", "K$"),
			join: call("PSUBSCRIBE", "__keyspace@0__:"+k+"*"), trigger: longKeys, want: size,
		},
		message("invalidation-prefix", [][]string{resp3, {"CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", k}}, longKeys),
		{
			name: "invalidation-keys", join: [][]string{resp3, {"CLIENT", "TRACKING", "ON"}, {"GET", k + payload(size/8)}},
			trigger: call("SET", k+payload(size/8), "v"), want: size / 8,
		},
		message("monitor", call("MONITOR"), call("SET", k, whole)),
		{name: "monitor-unread", join: call("MONITOR"), trigger: numbered(flood, "ECHO", whole), fewer: 20},

		{name: "woken-readers", block: []string{"XREAD", "BLOCK", "0", "STREAMS", k, "0"}, trigger: call("XADD", k, "*", "f", whole), want: size},
		{
			name: "woken-groups", prepare: numbered(clients, "XGROUP", "CREATE", k, "g#", "$", "MKSTREAM"), want: size,
			block: []string{"XREADGROUP", "GROUP", "g#", "c", "BLOCK", "0", "STREAMS", k, ">"}, trigger: call("XADD", k, "*", "f", whole),
		},
		{name: "woken-workers", block: []string{"BLPOP", k, "0"}, trigger: slices.Repeat(call("RPUSH", k, whole), clients), want: size},
		{
			name: "woken-leases", prepare: call("LEASE", k, "FOR", "600000"), block: []string{"LEASE", k, "WAIT", "0"},
			trigger: call("LEASEFILL", k, "", "VALUE", whole, "EX", "600"), want: size,
		},

		upload("string", call("SET", k, whole)),
		upload("fields", variadic("HSET "+k, n, "#", item)),
		upload("pipeline", numbered(10, "SET", k, payload(size/10))),
		upload("exec", call("MULTI"), numbered(10, "SET", k, payload(size/10)), call("EXEC")),
		upload("script", call("EVAL", "return 1", "1", k, whole)),
		upload("message", call("PUBLISH", "news", whole)),
	}
	sources = append(sources, unexpectedSources(list, size, clients)...)
	if !cluster {
		computed := call("EVAL", "return ARGV[1]:rep(ARGV[2])", "1", k, payload(1), fmt.Sprint(3*size))
		sources = append(sources, source{name: "unexpected-large", request: computed, want: 3 * size})
	}
	const small, lateBytes = 50_000, 100
	slow := upload("slow", call("SET", k+"slow", payload(small)))
	slow.late, slow.times = lateBytes, 2
	open := upload("open-exec", call("MULTI"), numbered(5, "SET", k+"open", payload(small/5)), call("EXEC"))
	open.late, open.times = lateBytes, 2
	writes := numbered(flood, "SET", k+"{06S}", whole) // slot 0
	sources = append(sources, slow, open, source{
		name: "combined", prepare: list, join: subscribe, trigger: call("PUBLISH", "news", whole), want: size,
		with: []source{reply("list", nil, "LRANGE", k, "0", "-1"), upload("string", call("SET", k+"upload", whole))},
	})
	if cluster {
		sources = append(sources,
			source{name: "feed-unread", request: call("FEED", "SYNC", "0"), trigger: writes, fewer: 50},
			source{name: "message-remote", join: subscribe, trigger: numbered(flood, "PUBLISH", "news", whole), remote: true, fewer: 20})
	}
	slowTLS := slow
	slowTLS.name, slowTLS.tls, slowTLS.times = "upload-slow-tls", true, 3
	short := upload("short", call("SET", k, payload(3900)))
	shortExec := upload("short-exec", call("MULTI"), numbered(4, "SET", k, payload(850)), call("EXEC"))
	short.late, short.times, shortExec.late, shortExec.times = lateBytes, 15, lateBytes, 15
	const echoes, echoBytes = 1200, 10_000 // more than the sockets hold
	pipelines := source{name: "pipeline-unread", request: numbered(echoes, "ECHO", payload(echoBytes)), want: echoes * echoBytes, fewer: 20}
	for _, s := range append(laggingSources(writes, slow, cluster), slowTLS, short, shortExec, pipelines) {
		s.stalls = true
		sources = append(sources, s)
	}
	return sources
}

// unexpectedSources returns large replies that a client's earlier requests do not predict, or that writes return.
func unexpectedSources(list [][]string, size, clients int) []source {
	const k, read = crowdKey, "return(redis.call('LRANGE',KEYS[1],0,ARGV[1]))"
	whole, touch := payload(size), []string{"EXPIRE", k, "600"}
	exec := func(calls ...[]string) [][]string { return slices.Concat(call("MULTI"), calls, call("EXEC")) }
	// Each request is sent twice for one element, and then for all.
	ranged := func(name string, request func(last string) [][]string) source {
		return source{name: name, prepare: list, warm: slices.Repeat(request("0"), 2), request: request("-1")}
	}
	jobs := slices.Repeat(call("RPUSH", k, whole), clients)
	group := []string{"XREADGROUP", "GROUP", "g", "c", "STREAMS", k}
	sources := []source{
		ranged("mixed", func(last string) [][]string { return [][]string{touch, {"LRANGE", k, "0", last}, touch} }),
		ranged("exec", func(last string) [][]string { return exec(touch, []string{"LRANGE", k, "0", last}) }),
		ranged("watch", func(last string) [][]string {
			return append(call("WATCH", k), exec([]string{"LRANGE", k, "0", last})...)
		}),
		ranged("script", func(last string) [][]string { return call("EVAL", read, "1", k, last) }),
		ranged("exec-script", func(last string) [][]string { return exec([]string{"EVAL", read, "1", k, last}) }),
		{name: "computed", request: call("EVAL", "return ARGV[1]:rep(ARGV[2])", "1", k, payload(1), fmt.Sprint(size))},
		{name: "getset", prepare: call("SET", k, whole), request: call("GETSET", k, whole)},
		{name: "rotate", prepare: jobs[:1], request: call("LMOVE", k, k, "LEFT", "RIGHT")},
		{name: "batched", prepare: jobs[:1], request: slices.Concat(exec([]string{"RPOPLPUSH", k, k}), exec(touch))},
		{name: "move", prepare: jobs, request: exec([]string{"RPOPLPUSH", k, k + "moved"})},
		{name: "pop", prepare: jobs, request: call("LPOP", k)},
		{name: "blocking-pop", prepare: jobs, request: call("BLPOP", k, "0")},
		{
			name: "pending", request: call(append(group, "0")...),
			prepare: [][]string{{"XADD", k, "*", "f", whole}, {"XGROUP", "CREATE", k, "g", "0"}, append(group, ">")},
		},
	}
	for i := range sources {
		sources[i].name, sources[i].want = "unexpected-"+sources[i].name, size
	}
	return sources
}

// laggingSources returns the readers of snapshots and writes that stop reading, alone and together with slow clients.
func laggingSources(writes [][]string, slow source, cluster bool) []source {
	if cluster {
		return []source{{name: "feed-and-uploads", request: call("FEED", "SYNC", "0"), trigger: writes, clients: 2, times: 4, with: []source{slow}}}
	}
	replica := func(name string, join ...[]string) source {
		plain := call("CONFIG", "SET", "rdbcompression", "no") // a compressed snapshot could fit into the socket
		return source{name: name, prepare: plain, join: join, trigger: writes, clients: 1}
	}
	eof, psync := []string{"REPLCONF", "capa", "eof"}, []string{"PSYNC", "?", "-1"}
	behind := replica("replica-behind", psync)
	behind.synced = true
	combined := behind
	combined.name, combined.times, combined.with = "replica-and-uploads", 4, []source{slow}
	return []source{
		replica("replica-unread", eof, psync), replica("snapshot-unread", eof, []string{"REPLCONF", "rdb-only", "1"}, psync), behind, combined,
	}
}
