package client

import (
	"slices"
	"strconv"
	"strings"
)

// What the client knows about commands by name: which change nothing, which may
// wait, and which of their arguments is the first key. A command in none of the
// lists is a write whose first argument is its key, the safe guess.
var (
	reads = set(`BITCOUNT BITFIELD_RO BITPOS CLUSTERSCAN COMMAND DBSIZE DUMP ECHO EVALSHA_RO EVAL_RO EXISTS
		EXPIRETIME FCALL_RO GEODIST GEOHASH GEOPOS GEORADIUSBYMEMBER_RO GEORADIUS_RO GEOSEARCH GET
		GETBIT GETRANGE HEXISTS HGET HGETALL HKEYS HLEN HMGET HRANDFIELD HSCAN HSTRLEN HVALS INFO KEYS
		LASTSAVE LCS LINDEX LLEN LOLWUT LPOS LRANGE MGET PEXPIRETIME PFCOUNT PING PTTL RANDOMKEY
		ROLE SCAN SCARD SDIFF SINTER SINTERCARD SISMEMBER SMEMBERS SMISMEMBER SORT_RO SRANDMEMBER SSCAN
		STRLEN SUBSTR SUNION TIME TOUCH TTL TYPE XLEN XRANGE XREVRANGE ZCARD ZCOUNT ZDIFF ZINTER
		ZINTERCARD ZLEXCOUNT ZMSCORE ZRANDMEMBER ZRANGE ZRANGEBYLEX ZRANGEBYSCORE ZRANK ZREVRANGE
		ZREVRANGEBYLEX ZREVRANGEBYSCORE ZREVRANK ZSCAN ZSCORE ZUNION HTTL HPTTL HEXPIRETIME HPEXPIRETIME
		LEASEINFO BF.CARD BF.EXISTS BF.INFO BF.MEXISTS BF.SCANDUMP
		JSON.ARRINDEX JSON.ARRLEN JSON.DEBUG JSON.GET JSON.MGET JSON.OBJKEYS JSON.OBJLEN JSON.RESP JSON.STRLEN JSON.TYPE`)
	// leaderReads are the reads that a cached follower forwards even if it holds a read lease.
	leaderReads = set(`DUMP EVALSHA_RO EVAL_RO FCALL_RO HPTTL HRANDFIELD HSCAN HTTL LEASEINFO PTTL
		SORT_RO SRANDMEMBER SSCAN TOUCH TTL ZRANDMEMBER ZSCAN`)
	waits = set(`BLPOP BRPOP BRPOPLPUSH BLMOVE BLMPOP BZPOPMIN BZPOPMAX BZMPOP WAIT WAITAOF`)
	// waitWords have commands wait that else answer at once.
	waitWords = map[string]string{"XREAD": "BLOCK", "XREADGROUP": "BLOCK", "LEASE": "WAIT", "INVALIDATIONS": "BLOCK"}
	// Readers unless they wait.
	mayWait = set(`XREAD INVALIDATIONS`)
	streams = set(`XREAD XREADGROUP`)
	keyless = set(`ACL AUTH BGREWRITEAOF BGSAVE CLIENT CLUSTER COMMAND COMMANDLOG CONFIG DBSIZE DEBUG ECHO FAILOVER
		FLUSHALL FLUSHDB FUNCTION HELLO HOTKEYS INFO INVALIDATETAG INVALIDATIONS KEYS LASTSAVE LATENCY LOLWUT MODULE NODE PING PREFIX PSYNC PUBLISH
		PUBSUB RANDOMKEY REPLICAOF RM ROLE SAVE SCAN SCRIPT SELECT SHUTDOWN SLAVEOF SLOWLOG SWAPDB TIME TRACE WAIT WAITAOF`)
	// numkeys are commands with the number of keys at the index given, the first
	// key behind it.
	numkeys = map[string]int{
		"EVAL": 1, "EVALSHA": 1, "EVAL_RO": 1, "EVALSHA_RO": 1, "FCALL": 1, "FCALL_RO": 1,
		"LMPOP": 0, "ZMPOP": 0, "BLMPOP": 1, "BZMPOP": 1, "SINTERCARD": 0, "ZINTERCARD": 0,
		"ZUNION": 0, "ZINTER": 0, "ZDIFF": 0,
	}
	// second have their key behind a subcommand, or another word.
	second = set(`OBJECT XGROUP XINFO MEMORY BITOP LEASEHOLD MLEASE JSON.DEBUG`)
)

func set(names string) map[string]bool {
	m := map[string]bool{}
	for _, n := range strings.Fields(names) {
		m[n] = true
	}
	return m
}

func kindOf(name string, args []string) kind {
	switch {
	case reads[name]:
		return read
	case waits[name]:
		return blocking
	case waitWords[name] != "" && slices.ContainsFunc(args, func(a string) bool { return strings.EqualFold(a, waitWords[name]) }):
		return blocking
	case mayWait[name]:
		return read
	}
	return write
}

// reads reports whether q is a read or a Cache's lookup, which writes only after a miss.
func (q *request) reads() bool {
	return q.kind == read || q.kind == repeat && q.name == "LEASE"
}

// routeOf returns the index of the argument that routes the command, or -1.
func routeOf(name string, args []string) int {
	at := 0
	switch n, counted := numkeys[name]; {
	case keyless[name]:
		return -1
	case counted:
		if n >= len(args) {
			return -1
		}
		if count, err := strconv.Atoi(args[n]); err != nil || count == 0 {
			return -1
		}
		at = n + 1
	case streams[name]:
		for at = 0; at < len(args); at++ {
			if strings.EqualFold(args[at], "STREAMS") {
				break
			}
		}
		at++
	case second[name]:
		at = 1
	}
	if at >= len(args) {
		return -1
	}
	return at
}
