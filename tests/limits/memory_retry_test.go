package limits

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// A request that lacks memory on a full cluster is rolled back and runs again.
func TestRequestsThatRunOutOfMemoryInACluster(t *testing.T) {
	suite.Long(t)
	nodes := testcluster.Run(t, testcluster.Options{Nodes: 3, SpreadLeaders: true, Args: []string{"--maxmemory", "192mb"}})
	if err := nodes.AwaitSettled(testcluster.Timeout); err != nil {
		t.Fatal(err)
	}
	const a, b, piece = "kept:{a}", "kept:{b}", "kept:{a}piece" // in partitions 15 and 3
	cache := &fullCache{t: t, client: nodes.Node(0).Client(t)}
	cache.expect("OK", "PREFIX", "SET", "kept:", "POLICY", "noeviction")
	cache.expect("1", "HSET", piece, "f", randomText(100_000))
	waits := func() (sum int) {
		for _, n := range nodes.Nodes() {
			info, _ := n.Client(t).Info("memory")
			count, _ := strconv.Atoi(info["cached_reservation_waits_total"])
			sum += count
		}
		return sum
	}
	terms := func() [2]uint64 {
		if _, err := nodes.Leaders(); err != nil {
			t.Fatal(err)
		}
		partitions, err := nodes.Node(0).Partitions()
		if err != nil {
			t.Fatal(err)
		}
		return [2]uint64{partitions[15].Term, partitions[3].Term}
	}
	const count = "redis.call('INCR', KEYS[1]) redis.call('INCR', KEYS[2]) "

	for i, second := range []string{a + "2", b} { // one partition, then two
		cache.client = nodes.Node(i).Client(t)
		cache.expect("OK", "MSET", a, "0", second, "0")
		subscriber := nodes.Node(2).Client(t)
		harness.Must(t, subscriber, "SUBSCRIBE", second)

		// A full node can have 10 MB free after it has collected its garbage, so the script needs much more.
		const large = count + "redis.call('PUBLISH', KEYS[2], 'once') return #string.rep('x', 24e6)"
		for elections := 0; ; elections++ {
			cache.fill()
			waitsBefore, termsBefore := waits(), terms()
			cache.expect("OK", "WATCH", a, second)
			cache.expect("OK", "MULTI")
			cache.expect("QUEUED", "EVAL", large, "2", a, second)
			reply := harness.Must(t, cache.client, "EXEC")
			if reply == nil && elections < 3 && terms() != termsBefore {
				continue // an election aborts the transaction, but its own discarded writes must not
			}
			if waited := waits() - waitsBefore; fmt.Sprint(reply) != "[24000000]" || waited == 0 {
				t.Fatalf("EXEC returned %v after %d waits for memory, want [24000000] after at least one", reply, waited)
			}
			break
		}
		cache.expect("[1 1]", "MGET", a, second)
		harness.Must(t, cache.client, "PUBLISH", second, "last")
		if err := subscriber.Flush(); err != nil { // restarts its read timeout, which has run since SUBSCRIBE
			t.Fatal(err)
		}
		for _, want := range []string{"once", "last"} {
			if got, err := subscriber.Read(); fmt.Sprint(got) != fmt.Sprintf("[message %s %s]", second, want) {
				t.Errorf("the subscriber received %v, %v; want %s", got, err, want)
			}
		}

		for limit, body := range map[string]string{
			"Lua values":   "return #string.rep('x', 2e8)",
			"logged":       "local s = string.rep('x', 1e5) for i = 1, 2e3 do redis.call('SET', KEYS[2] .. ':out', s) end",
			"stored":       "for i = 1, 2e3 do redis.call('SETRANGE', KEYS[1] .. ':out' .. i, 1e6, 'x') end",
			"one value":    "redis.call('SETRANGE', KEYS[2] .. ':out', 4e8, 'x')",
			"call's reply": "return #redis.call('HRANDFIELD', KEYS[3], -2000, 'WITHVALUES')",
			"result":       "local t, s = {}, string.rep('x', 1e6) for i = 1, 200 do t[i] = s end return t",
		} {
			if _, err := cache.client.Do("EVAL", count+body, "3", a, second, piece); err == nil || !strings.Contains(err.Error(), "maxmemory") {
				t.Fatalf("%s: got %v, want an error that names maxmemory", limit, err)
			}
			if got := fmt.Sprint(harness.Must(t, cache.client, "MGET", a, second), harness.Must(t, cache.client, "KEYS", "*:out*")); got != "[1 1] []" {
				t.Fatalf("%s: the script's writes were kept: %s", limit, got)
			}
		}

		if _, err := cache.client.Do("EVAL", count+"return redis.error_reply('OOM of its own')", "2", a, second); err == nil {
			t.Error("the script's error was lost")
		}
		cache.expect("[2 2]", "MGET", a, second) // other errors keep the writes, as in Redis
	}
	if err := nodes.VerifyReplicas(testcluster.Timeout); err != nil {
		t.Error(err)
	}
}

func TestARepeatedFunctionChangesItsLibraryOnce(t *testing.T) {
	suite.Long(t)
	nodes := testcluster.Run(t, testcluster.Options{Nodes: 1, Args: []string{"--replicas", "1", "--maxmemory", "128mb"}})
	cache := &fullCache{t: t, client: nodes.Node(0).Client(t)}
	cache.expect("OK", "PREFIX", "SET", "kept:", "POLICY", "noeviction")
	cache.expect("1", "HSET", "kept:{a}", "f", randomText(100_000))
	cache.expect("counter", "FUNCTION", "LOAD", `#!lua name=counter
		local calls = 0
		local function register(name, work)
			redis.register_function(name, function(keys, args) calls = calls + 1 work(keys, tonumber(args[1])) end)
		end
		register('allocate', function(_, n) string.rep('x', n) end)
		register('read', function(keys, n) redis.call('HRANDFIELD', keys[1], -n, 'WITHVALUES') end)
		register('write', function(keys, n) for i = 1, n do redis.call('SET', keys[1] .. i, string.rep('x', 1e5)) end end)
		register('scatter', function(_, n) for i = 1, n do redis.call('SET', 'undeclared' .. i, i) end end)
		register('spread', function(_, n) for i = 1, n do redis.call('SET', 'undeclared' .. i, string.rep('x', 1e5)) end end)
		redis.register_function('calls', function() return calls end)`)
	for i, call := range []string{
		"allocate 1 a 6e6", "allocate 1 a 15e6", "allocate 2 a b 15e6", "allocate 0 15e6", "read 1 kept:{a} 30", "write 1 {a} 45",
		"scatter 0 20", "scatter 1 a 20", "spread 1 a 45",
	} {
		cache.fill()
		timeouts := harness.InfoField(t, cache.client, "memory", "cached_reservation_timeouts_total")
		_, err := cache.client.Do(strings.Fields("FCALL " + call)...)
		// On a stalled machine, the wait for eviction can time out. The function then fails, but only its last run counts.
		if err != nil && harness.InfoField(t, cache.client, "memory", "cached_reservation_timeouts_total") == timeouts {
			t.Errorf("%s: %v", call, err)
		}
		if calls, err := cache.client.Int("FCALL", "calls", "0"); calls != int64(i+1) {
			t.Fatalf("after %s, the library has counted %d calls, want %d (%v)", call, calls, i+1, err)
		}
	}

	// The transaction unwinds after its function has returned.
	cache.fill()
	before, _ := cache.client.Int("FCALL", "calls", "0")
	cache.expect("OK", "MULTI")
	cache.expect("QUEUED", "FCALL", "allocate", "1", "a", "1")
	cache.expect("QUEUED", "EVAL", "string.rep('x', 6e6)", "0")
	harness.Must(t, cache.client, "EXEC")
	cache.expect(fmt.Sprint(before+1), "FCALL", "calls", "0")
}
