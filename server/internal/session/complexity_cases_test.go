package session_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// A fixture is a kind of value, and the calls that must cost the same whatever its size.
//
// The calls run in order on the same keys, and each is measured. Whichever call first needs something that
// is built lazily therefore pays for it. A call may contain these placeholders:
//
//	$k        the key that holds the value
//	$own      a key with the value that no other call uses
//	$other    a key with a small value of the same kind, in another partition if the round is across partitions
//	$new      an absent key in the partition of $other
//	$renamed  an absent key in the partition of $k
//	$value    a string as long as the value
//	$mid      half the number of elements
//	#3        element 3; #mid and #last are the middle and the last element
//
// The first scalar of the reply must be neither an error, null, empty, zero nor negative, unless
// "=> text" states it. A suffix such as "[returns]" names an entry of inherentWork.
type fixture struct {
	name  string
	build func(key string, elements int) [][]string
	calls string // separated by semicolons or newlines
}

// elementBytes is the length of an element. It is short enough for the packed encodings.
const elementBytes = 60

// otherElements is the size of $other.
const otherElements = 10

func element(i int) string { return fmt.Sprintf("e%0*d", elementBytes-1, i) }

// keyCalls run on every fixture after its own calls.
const keyCalls = `TYPE $k; EXISTS $k $new; OBJECT ENCODING $k; MEMORY USAGE $k; EXPIRE $k 100000; PERSIST $k
	RENAME $k $renamed [relocates]; UNLINK $renamed`

var fixtures = []fixture{
	{"string", setString, `
		STRLEN $k; GETRANGE $k $mid $mid; SUBSTR $k -5 -1; GETBIT $k 1; BITFIELD_RO $k GET u8 0; BITCOUNT $k 0 9; BITPOS $k 1
		SETNX $k v => 0; SET $k v NX => (nil); MSETNX $k v $other v => 0; MSETNX $new v $k v => 0; DELIFEQ $k v => 0; DELEX $k IFEQ v => 0
		RENAMENX $k $other => 0; COPY $k $other => 0
		PEXPIRE $k 100000000; EXPIREAT $k 4000000000; PEXPIREAT $k 4000000000001; TTL $k; PTTL $k; EXPIRETIME $k; PEXPIRETIME $k; PERSIST $k
		TOUCH $k $other; OBJECT REFCOUNT $k; OBJECT FREQ $k; OBJECT IDLETIME $k => any; WATCH $k $other; UNWATCH
		RANDOMKEY; DBSIZE; SCAN 0 COUNT 1 => any; CLUSTERSCAN 0 => any
		SETBIT $k 1 0; BITFIELD $k INCRBY u8 8 1; SETRANGE $k $mid value; APPEND $k value [grows]; APPEND $k value
		SET $own v; SETEX $own 100000 v; PSETEX $own 100000000 v; MSET $own v $new v; MSETEX 2 $own v $new v EX 100000
		DEL $own; DELEX $own; EXPIRE $own 0; MOVE $own 1`},
	{"read-through string", leasedString, `
		LEASEINFO $k; STRLEN $k; GETRANGE $k $mid $mid; TTL $k; INVALIDATE $own; MIRROR INVALIDATE $own; LEASEHOLD 1000 $own; LEASEFILL $own * VALUE v`},
	{"counter", func(key string, _ int) [][]string { return [][]string{{"SET", key, "10"}} }, `
		INCR $k; DECR $k; INCRBY $k 2; DECRBY $k 2; INCREX $k EX 100000; INCRBYFLOAT $k 0.5`},
	{"list", listElements, `
		LLEN $k; LINDEX $k 0; LINDEX $k -1; LRANGE $k -2 -1; LPOS $k #1; LSET $k -1 v; LINSERT $k AFTER #1 v; LREM $k 1 v; LTRIM $k 1 -1
		LPUSH $k a b; RPUSH $k a b; LPUSHX $k a; RPUSHX $k a; LPOP $k; RPOP $k 2; BLPOP $k $other 1; BRPOP $new $k 1
		LMPOP 2 $new $k LEFT; BLMPOP 1 2 $k $other RIGHT; LMOVE $k $k LEFT RIGHT
		LMOVE $k $other LEFT RIGHT; BLMOVE $other $k LEFT RIGHT 1; RPOPLPUSH $k $other; BRPOPLPUSH $other $k 1; LMOVE $k $new LEFT LEFT
		MOVE $own 1`},
	{"hash", hashFields, `
		HLEN $k; HGET $k #mid; HMGET $k #1 #last; HEXISTS $k #mid; HSTRLEN $k #mid; HRANDFIELD $k; HRANDFIELD $k 3; HRANDFIELD $k -3
		HSCAN $k 0 COUNT 5 => any; HSET $k new v; HMSET $k #1 longer; HSETNX $k newer v; HINCRBY $k #2 1; HINCRBYFLOAT $k #3 0.5
		HDEL $k #4; HGETDEL $k FIELDS 1 #5; HTTL $k FIELDS 1 #6 => -1; HEXPIRE $k 100000 FIELDS 1 #6; HPERSIST $k FIELDS 1 #6`},
	{"hash with field TTLs", func(key string, n int) [][]string {
		return append(hashFields(key, n), batches(n, func(from, to int) []string {
			call := []string{"HEXPIRE", key, strconv.Itoa(100000 + from), "FIELDS", strconv.Itoa(to - from)}
			for i := from; i < to; i++ {
				call = append(call, element(i))
			}
			return call
		})...)
	}, `
		HLEN $k; HGET $k #mid; HRANDFIELD $k; HTTL $k FIELDS 1 #mid; HPTTL $k FIELDS 1 #mid; HEXPIRETIME $k FIELDS 1 #1; HPEXPIRETIME $k FIELDS 1 #1
		HEXPIRE $k 90000 FIELDS 1 #1; HPEXPIRE $k 200000000 FIELDS 1 #1; HEXPIREAT $k 4000000000 FIELDS 1 #2; HPEXPIREAT $k 4000000000000 FIELDS 1 #3
		HPERSIST $k FIELDS 1 #4; HGETEX $k EX 100000 FIELDS 1 #5; HSETEX $k EX 100000 FIELDS 1 new v; HSET $k #6 v => 0; HDEL $k #0; HEXPIRE $k 0 FIELDS 1 #7`},
	{"set", each("SADD", func(i int) []string { return []string{element(i)} }), `
		SCARD $k; SISMEMBER $k #mid; SMISMEMBER $k #1 #last; SRANDMEMBER $k; SRANDMEMBER $k 3; SRANDMEMBER $k -3; SSCAN $k 0 COUNT 5 => any
		SADD $k new; SREM $k #1; SMOVE $k $other new; SMOVE $other $k new; SMOVE $k $other #2; SMOVE $k $new #3; SPOP $k; SPOP $k 3`},
	{"sorted set", each("ZADD", func(i int) []string { return []string{strconv.Itoa(i), element(i)} }), `
		ZCARD $k; ZSCORE $k #mid; ZMSCORE $k #1 #last; ZRANK $k #mid; ZREVRANK $k #mid; ZCOUNT $k 1 +inf; ZRANDMEMBER $k; ZRANDMEMBER $k 3
		ZSCAN $k 0 COUNT 5 => any; ZRANGE $k $mid $mid; ZREVRANGE $k $mid $mid; ZRANGEBYSCORE $k $mid +inf LIMIT 0 2; ZREVRANGEBYSCORE $k $mid -inf LIMIT 0 2
		ZRANGESTORE $new $k 0 1; ZADD $k $mid new; ZINCRBY $k $mid #1; ZREM $k #mid; ZREMRANGEBYRANK $k 3 3; ZREMRANGEBYSCORE $k 9 9
		ZPOPMIN $k; ZPOPMAX $k 2; BZPOPMIN $new $k 1; BZPOPMAX $k $other 1; ZMPOP 2 $new $k MIN; BZMPOP 1 2 $k $other MAX`},
	{"sorted set with equal scores", each("ZADD", func(i int) []string { return []string{"0", element(i)} }), `
		ZLEXCOUNT $k [#1 +; ZRANK $k #mid; ZRANGEBYLEX $k [#mid + LIMIT 0 2; ZREVRANGEBYLEX $k [#mid - LIMIT 0 2; ZREMRANGEBYLEX $k [#mid [#mid; ZREM $k #last`},
	{"geo", each("GEOADD", func(i int) []string {
		return []string{fmt.Sprint(1 + float64(i%200)/4), fmt.Sprint(1 + float64(i/200)/4), element(i)}
	}), `
		GEOPOS $k #mid; GEOHASH $k #mid; GEODIST $k #1 #last; GEOADD $k 2 2 new; GEOSEARCH $k FROMMEMBER #1 BYRADIUS 1 km
		GEORADIUS $k 1 1 1 km; GEORADIUS_RO $k 1 1 1 km; GEORADIUSBYMEMBER $k #1 1 km; GEORADIUSBYMEMBER_RO $k #1 1 km
		GEOSEARCHSTORE $new $k FROMMEMBER #1 BYRADIUS 1 km; GEORADIUS $k 1 1 1 km STORE $new; GEORADIUSBYMEMBER $k #1 1 km STORE $new`},
	{"HyperLogLog", each("PFADD", func(i int) []string { return []string{element(i)} }), `
		PFCOUNT $k; PFADD $k new => any; PFCOUNT $k $other; PFMERGE $k $other`},
	{"stream", pendingStream, `
		XLEN $k; XRANGE $k $mid + COUNT 2; XREVRANGE $k $mid - COUNT 2; XREAD COUNT 2 STREAMS $k $other $mid 0
		XINFO STREAM $k; XINFO GROUPS $k; XINFO CONSUMERS $k g; XPENDING $k g; XPENDING $k g $mid + 2; XPENDING $k g - + 2 idle
		XADD $k * f v; XREADGROUP GROUP g c COUNT 1 STREAMS $k $other > >; XREADGROUP GROUP g idle COUNT 1 STREAMS $k 0
		XACK $k g $mid; XCLAIM $k g d 0 9; XAUTOCLAIM $k g d 0 11 COUNT 2; XDEL $k 14; XDELEX $k DELREF IDS 1 15; XACKDEL $k g ACKED IDS 1 16
		XINFO GROUPS $k; XTRIM $k MINID 3; XADD $k MINID 4 * f v; XADD $k MINID ~ 5 * f v; XSETID $k 9000000000000
		XGROUP CREATE $k h $mid; XINFO GROUPS $k; XGROUP CREATECONSUMER $k g e; XGROUP DELCONSUMER $k g d; XGROUP SETID $k g 20; XGROUP DESTROY $k h`},
	{"Bloom filter", func(key string, n int) [][]string {
		return [][]string{{"BF.RESERVE", key, "0.01", strconv.Itoa(n * elementBytes)}, {"BF.ADD", key, "first"}}
	}, `
		BF.CARD $k; BF.INFO $k; BF.EXISTS $k first; BF.MEXISTS $k first a; BF.ADD $k a; BF.MADD $k b c; BF.INSERT $k ITEMS d; BF.RESERVE $new 0.01 100`},
	{"JSON", jsonDocument, `
		JSON.TYPE $k; JSON.OBJLEN $k; JSON.OBJKEYS $k; JSON.ARRLEN $k $.array; JSON.STRLEN $k $.text; JSON.GET $k $.array[$mid]; JSON.RESP $k $.number
		JSON.MGET $k $other $.number; JSON.SET $k $.array[$mid] 1; JSON.MSET $k $.number 2 $other $.object.a 2; JSON.MERGE $k $.object {"b":2}
		JSON.NUMINCRBY $k $.number 1; JSON.NUMMULTBY $k $.number 2; JSON.TOGGLE $k $.flag; JSON.STRAPPEND $k $.text "more"
		JSON.ARRAPPEND $k $.array 1; JSON.ARRINSERT $k $.array -1 2; JSON.ARRPOP $k $.array; JSON.CLEAR $k $.object; JSON.DEL $k $.flag; JSON.FORGET $k $.text`},

	// These calls come last, because a later call could reuse their large buffers without being charged.
	{"whole string", setString, `
		GET $k [returns]; MGET $k $other [returns]; GETEX $k EX 100000 [returns]; GETSET $own v [returns]; GETDEL $own [returns]
		LEASE $k [returns]; MLEASE 1000 $k $other [returns]; RENAMENX $own $new [renames]; SET $new $value [control]`},
	{"whole list", listElements, `LPOS $k absent => (nil) [control]; SORT $k BY nosort STORE $renamed [control]`},
}

// compressedFixtures are measured with value-compression.
var compressedFixtures = []fixture{
	{"compressed string", setString, `
		STRLEN $k; TOUCH $k; SETNX $k v => 0; DELIFEQ $k v => 0; DELEX $k IFEQ v => 0; SET $k v IFEQ w => (nil); SET $own v; MOVE $own 1 [relocates]
		GETRANGE $k 1 1 [decompresses]; SETBIT $own 1 0 [decompresses]`},
	{"compressed read-through string", leasedString, `LEASEINFO $k; STRLEN $k; TTL $k; INVALIDATE $own; LEASEFILL $own * VALUE v`},
}

// inherentWork lists the reasons for which a call may cost more on a larger value.
var inherentWork = map[string]exemption{
	// The reply contains the value, and it passes between nodes unless the client's node leads all keys.
	"returns": func(r round, _ *fixture) []cost {
		if r.restarted {
			return []cost{goHeap, logged}
		}
		return []cost{goHeap}
	},
	// The replicas of another partition can learn the value only from that partition's log.
	"renames": func(r round, _ *fixture) []cost {
		if r.across {
			return allCosts
		}
		return nil
	},
	// The new name may belong to another stripe. Pages, handles and dictionaries are local to a stripe, so a
	// tree's nodes are renumbered, chunks that share a page with other keys are copied, and so is a compressed
	// value, which has at most 256 KiB. A partition of the default cluster has only one stripe.
	"relocates": func(r round, f *fixture) []cost {
		switch {
		case strings.HasPrefix(f.name, "compressed"):
			return []cost{goHeap, storeHeap}
		case r.standalone && !strings.Contains(f.name, "string"):
			return []cost{storeHeap, visited}
		}
		return nil
	},
	// A string has no spare room until it first grows, as in Redis. The next APPEND is not exempt.
	"grows": func(round, *fixture) []cost { return []cost{storeHeap} },
	// A value is compressed as one block of at most 256 KiB, which can be decoded only from its start.
	"decompresses": func(round, *fixture) []cost { return []cost{goHeap, storeHeap} },
	// The call is one of linearCalls.
	"control": func(round, *fixture) []cost { return allCosts },
}

// linearCalls show that each cost is really measured. The test fails unless the cost grows for its call.
var linearCalls = map[cost]string{
	goHeap:    "SORT $k BY nosort STORE $renamed",
	storeHeap: "SORT $k BY nosort STORE $renamed",
	visited:   "LPOS $k absent",
	logged:    "SET $new $value",
}

// unmeasuredCommands lists, by reason, the commands that have keys or work on data but have no call above.
var unmeasuredCommands = map[string]string{
	"linear in the size of the value": `bitop digest dump lcs migrate restore restore-asking sort_ro hgetall hkeys hvals
		smembers sdiff sdiffstore sinter sintercard sinterstore sunion sunionstore
		zdiff zdiffstore zinter zintercard zinterstore zunion zunionstore
		bf.loadchunk bf.scandump json.arrindex json.arrtrim json.debug|memory debug|object pfdebug
		leaseextend leasegiveup leaserestore mirror|apply mirror|drop`,
	"linear in the number of keys":           `keys prefix|del prefix|deldb prefix|set prefix|setdb rm`,
	"the cost is that of the script's calls": `eval eval_ro evalsha evalsha_ro fcall fcall_ro`,
	"uses no value": `object|help xgroup|help xinfo|help json.debug|help pfselftest spublish ssubscribe sunsubscribe
		hotkeys invalidatetag invalidations prefix|help prefix|list mirror|add mirror|del mirror|hello mirror|help mirror|list mirror|resync mirror|tag`,
}

// groupsWithoutValues are the groups whose commands need a call only if they have keys.
var groupsWithoutValues = strings.Fields("cluster connection pubsub scripting server transactions")

func setString(key string, n int) [][]string {
	return [][]string{{"SET", key, strings.Repeat(element(1), n)}}
}

func leasedString(key string, n int) [][]string {
	return [][]string{{"LEASEFILL", key, "*", "VALUE", strings.Repeat(element(1), n), "EX", "100000"}}
}

var listElements = each("RPUSH", func(i int) []string { return []string{element(i)} })

var hashFields = each("HSET", func(i int) []string { return []string{element(i), "1"} })

// pendingStream builds a stream whose entries are all pending for consumer "idle" of group "g".
func pendingStream(key string, n int) [][]string {
	const add = `for i = 1, ARGV[1] do redis.call('XADD', KEYS[1], i, 'f', ARGV[2]) end
		redis.call('XGROUP', 'CREATE', KEYS[1], 'g', 0)
		return #redis.call('XREADGROUP', 'GROUP', 'g', 'idle', 'STREAMS', KEYS[1], '>')`
	return [][]string{{"EVAL", add, "1", key, strconv.Itoa(n), element(1)}}
}

func jsonDocument(key string, n int) [][]string {
	array := strings.Join(slices.Repeat([]string{strconv.Quote(element(1))}, n), ",")
	return [][]string{{"JSON.SET", key, "$", `{"array":[` + array + `],"number":1,"flag":false,"text":"t","object":{"a":1}}`}}
}

// each returns a fixture's build function, which passes the arguments of all elements to a command.
func each(name string, args func(i int) []string) func(string, int) [][]string {
	return func(key string, n int) [][]string {
		return batches(n, func(from, to int) []string {
			call := []string{name, key}
			for i := from; i < to; i++ {
				call = append(call, args(i)...)
			}
			return call
		})
	}
}

func batches(n int, call func(from, to int) []string) (calls [][]string) {
	const size = 1000
	for from := 0; from < n; from += size {
		calls = append(calls, call(from, min(from+size, n)))
	}
	return calls
}
