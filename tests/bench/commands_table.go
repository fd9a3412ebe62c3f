package main

import "slices"

// unmeasured lists the data commands that have no workload, by reason. A name may be a path.Match pattern.
var unmeasured = []struct{ commands, reason string }{
	{"JSON.* BF.*", "The baseline servers are built without modules. See the chapter features."},
	{"LEASE* MLEASE INVALIDAT* MIRROR|* PREFIX|*", "Redis and Valkey do not have these commands."},
	{"FLUSHALL FLUSHDB", "The cache would have to be refilled after every request. See the chapter stalls."},
	{"MOVE SWAPDB", "These are administrative commands for numbered databases."},
	{"PFDEBUG PFSELFTEST *HELP", "These are diagnostic commands."},
	{"OBJECT|FREQ OBJECT|IDLETIME", "Each works only with certain eviction policies. Expect about the same CPU time as for OBJECT ENCODING, which does the same key lookup."},
	{"CLUSTERSCAN", "This form of SCAN is meant for clusters, but this benchmark uses standalone servers."},
	{"RESTORE-ASKING", "This is an internal alias of RESTORE."},
}

func stringLoads() []commandLoad {
	values := commandLoad{size: 100, unit: "B", keys: 2000, perKey: "SET k:$i $v"}
	fresh := commandLoad{size: 100, unit: "B"}
	counters := commandLoad{size: 1000, unit: "keys", keys: keysFromSize, perKey: "SET k:$i 1000"}
	batches := commandLoad{size: 10, unit: "keys", keys: 2000, perKey: "SET k:$i value"}
	return slices.Concat(
		values.with("GET k:$k", "SET k:$k $v"),
		values.with("SET EX = SET k:$k $v EX 1000"),
		values.with("SETEX k:$k 1000 $v", "PSETEX k:$k 1000000 $v", "GETSET k:$k $v", "GETEX k:$k EX 1000", "STRLEN k:$k",
			"GETRANGE k:$k 10 -10", "SUBSTR k:$k 10 -10", "SETRANGE k:$k 10 value", "DIGEST k:$k"),
		fresh.withSetup("SET a $v;SET b x$v").pipelined(1).with("LCS a b"),
		fresh.withRefill("SET k:$i $v").with("APPEND k:$i value", "GETDEL k:$i", "DELEX k:$i IFEQ $v", "DELIFEQ k:$i $v",
			"DEL k:$i", "UNLINK k:$i", "RENAME k:$i to:$i"),
		fresh.withRefill("DEL k:$i").with("SETNX k:$i $v"),
		fresh.withRefill("SET k:$i $v EX 1000").with("PERSIST k:$i"),
		fresh.withRefill("EVAL redis.call('SET',KEYS[1],ARGV[1])redis.call('DEL',KEYS[2]) 2 k:$i to:$i $v").with("RENAMENX k:$i to:$i"),
		counters.with("INCR k:$k"),
		counters.with("DECR k:$k", "INCRBY k:$k 5", "DECRBY k:$k 5", "INCRBYFLOAT k:$k 0.5", "INCREX k:$k EX 1000"),
		batches.with("MGET [ k:$k ]", "MSET [ k:$k value ]", "MSETEX $n [ k:$k value ] EX 1000"),
		batches.withRefill("DEL [ new:$u ]").with("MSETNX [ new:$u value ]"),
	)
}

func keyLoads() []commandLoad {
	keys := commandLoad{size: 1000, unit: "keys", keys: keysFromSize, perKey: "SET k:$i value EX 1000"}
	return slices.Concat(
		keys.with("EXPIRE k:$k 1000"),
		keys.with("PEXPIRE k:$k 1000000", "EXPIREAT k:$k 4000000000", "PEXPIREAT k:$k 4000000000000", "TTL k:$k", "PTTL k:$k",
			"EXPIRETIME k:$k", "PEXPIRETIME k:$k", "EXISTS k:$k", "TOUCH k:$k", "TYPE k:$k", "RANDOMKEY", "DBSIZE",
			"OBJECT ENCODING = OBJECT ENCODING k:$k", "OBJECT REFCOUNT = OBJECT REFCOUNT k:$k", "MEMORY USAGE = MEMORY USAGE k:$k"),
		keys.pipelined(1).with("KEYS k:99*", "SCAN 0 COUNT 100", "INFO"),
	)
}

func bitLoads() []commandLoad {
	bitmaps := commandLoad{size: 128 << 10, unit: "B", setup: "SET a $v;SET b $v;SETRANGE sparse $n x"}
	logs := commandLoad{size: 1000, unit: "elements", setup: "PFADD a [ m$j ];PFADD b [ m$h ]"}
	return slices.Concat(
		bitmaps.with("GETBIT a $r", "SETBIT a $r 1", "BITFIELD a INCRBY u8 $r 1", "BITFIELD_RO a GET u8 $r"),
		bitmaps.pipelined(1).with("BITCOUNT a", "BITPOS sparse 1", "BITOP AND to a b"),
		logs.with("PFADD a m$r", "PFCOUNT a"),
		logs.pipelined(1).with("PFCOUNT of two = PFCOUNT a b", "PFMERGE to a b"),
	)
}

func hashLoads() []commandLoad {
	hash := commandLoad{size: 100, unit: "fields", setup: "HSET a [ f$j $j ]"}
	expiring := hash.withSetup("HEXPIRE a 1000 FIELDS $n [ f$j ]")
	return slices.Concat(
		hash.with("HGET a f$r", "HSET a f$r value", "HMSET a f$r value f1 value", "HMGET a f$r f1 f$n", "HEXISTS a f$r", "HLEN a",
			"HSTRLEN a f$r", "HINCRBY a f$r 1", "HINCRBYFLOAT a f$r 0.5", "HRANDFIELD a"),
		hash.pipelined(1).with("HGETALL a", "HKEYS a", "HVALS a", "HSCAN a 0 COUNT 100", "COPY of a hash = COPY a to REPLACE"),
		hash.onCopies().with("HDEL c:$g f$e", "HGETDEL c:$g FIELDS 1 f$e", "HSETNX c:$g new$e value"),
		expiring.with("HEXPIRE a 1000 FIELDS 1 f$r", "HPEXPIRE a 1000000 FIELDS 1 f$r", "HEXPIREAT a 4000000000 FIELDS 1 f$r",
			"HPEXPIREAT a 4000000000000 FIELDS 1 f$r", "HTTL a FIELDS 1 f$r", "HPTTL a FIELDS 1 f$r", "HEXPIRETIME a FIELDS 1 f$r",
			"HPEXPIRETIME a FIELDS 1 f$r", "HGETEX a EX 1000 FIELDS 1 f$r", "HSETEX a EX 1000 FIELDS 1 f$r value"),
		expiring.onCopies().with("HPERSIST c:$g FIELDS 1 f$e"),
	)
}

func listLoads() []commandLoad {
	list := commandLoad{size: 100, unit: "elements", setup: "RPUSH a [ element:$j ]"}
	return slices.Concat(
		list.with("LLEN a", "LINDEX a -$r", "LSET a -$r element:$r", "LPOS a element:$r", "RPOPLPUSH a a", "BRPOPLPUSH a a 1",
			"LMOVE a a LEFT RIGHT", "BLMOVE a a LEFT RIGHT 1"),
		list.pipelined(1).with("LRANGE a 0 -1", "DUMP of a list = DUMP a"),
		list.pipelined(1).withPayload("DUMP", "a").with("RESTORE of a list = RESTORE to 0 $p REPLACE"),
		list.pipelined(1).withSetup("RPUSH b [ $r ]").with("SORT b", "SORT_RO b ALPHA"),
		list.onCopies().with("LPUSH c:$g value", "RPUSH c:$g value", "LPUSHX c:$g value", "RPUSHX c:$g value", "LPOP c:$g", "RPOP c:$g",
			"BLPOP c:$g 1", "BRPOP c:$g 1", "LMPOP 1 c:$g LEFT", "BLMPOP 1 1 c:$g LEFT", "LINSERT c:$g BEFORE element:$r value",
			"LREM c:$g -1 element:$e", "LTRIM c:$g 1 -1"),
	)
}

func setLoads() []commandLoad {
	sets := commandLoad{size: 100, unit: "members", setup: "SADD a [ m$j ];SADD b [ m$h ]"}
	return slices.Concat(
		sets.with("SCARD a", "SISMEMBER a m$r", "SMISMEMBER a m$r m1 m$n", "SRANDMEMBER a"),
		sets.pipelined(1).with("SMEMBERS a", "SSCAN a 0 COUNT 100", "SINTER a b", "SUNION a b", "SDIFF a b", "SINTERCARD 2 a b",
			"SINTERSTORE to a b", "SUNIONSTORE to a b", "SDIFFSTORE to a b"),
		sets.onCopies().with("SADD c:$g new$e", "SREM c:$g m$e", "SPOP c:$g", "SMOVE c:$g to m$e"),
	)
}

func sortedSetLoads() []commandLoad {
	scored := commandLoad{size: 100, unit: "members", setup: "ZADD a [ $j m$j ];ZADD b [ $r m$h ]"}
	lexical := commandLoad{size: 100, unit: "members", setup: "ZADD a [ 0 m$j ]"}
	return slices.Concat(
		scored.with("ZCARD a", "ZSCORE a m$r", "ZMSCORE a m$r m1 m$n", "ZRANK a m$r", "ZREVRANK a m$r", "ZCOUNT a 1 $r",
			"ZINCRBY a 7 m$r", "ZRANDMEMBER a", "ZREVRANGE a 0 9 WITHSCORES", "ZRANGEBYSCORE a $r +inf LIMIT 0 10",
			"ZREVRANGEBYSCORE a $r -inf LIMIT 0 10"),
		scored.pipelined(1).with("ZRANGE a 0 -1", "ZSCAN a 0 COUNT 100", "ZRANGESTORE to a 0 -1", "ZINTER 2 a b", "ZUNION 2 a b",
			"ZDIFF 2 a b", "ZINTERCARD 2 a b", "ZINTERSTORE to 2 a b", "ZUNIONSTORE to 2 a b", "ZDIFFSTORE to 2 a b"),
		scored.onCopies().with("ZADD c:$g $r new$e", "ZREM c:$g m$e", "ZPOPMIN c:$g", "ZPOPMAX c:$g", "BZPOPMIN c:$g 1", "BZPOPMAX c:$g 1",
			"ZMPOP 1 c:$g MIN", "BZMPOP 1 1 c:$g MIN", "ZREMRANGEBYRANK c:$g 0 0", "ZREMRANGEBYSCORE c:$g $e $e"),
		lexical.with("ZLEXCOUNT a - [m$r", "ZRANGEBYLEX a [m$r + LIMIT 0 10", "ZREVRANGEBYLEX a [m$r - LIMIT 0 10"),
		lexical.onCopies().with("ZREMRANGEBYLEX c:$g [m$e [m$e"),
	)
}

func geoLoads() []commandLoad {
	places := commandLoad{size: 1000, unit: "members", setup: "GEOADD a [ $x $y m$j ]"}
	return slices.Concat(
		places.with("GEOADD a $x $y m$r", "GEODIST a m1 m$r", "GEOHASH a m$r", "GEOPOS a m$r"),
		places.pipelined(1).with("GEOSEARCH a FROMLONLAT $x $y BYRADIUS 10 km ASC", "GEOSEARCHSTORE to a FROMLONLAT $x $y BYBOX 20 20 km",
			"GEORADIUS a $x $y 10 km", "GEORADIUS_RO a $x $y 10 km WITHDIST", "GEORADIUSBYMEMBER a m$r 10 km", "GEORADIUSBYMEMBER_RO a m$r 10 km COUNT 10"),
	)
}

func streamLoads() []commandLoad {
	stream := commandLoad{size: 100, unit: "entries", keys: keysFromSize, perKey: "XADD a $i-0 field value", setup: "XGROUP CREATE a g 0"}
	pending := stream.withSetup("XREADGROUP GROUP g c STREAMS a >")
	return slices.Concat(
		stream.with("XADD a MAXLEN ~ $n * field value", "XLEN a", "XREAD COUNT 10 STREAMS a 50", "XREVRANGE a $r - COUNT 10",
			"XSETID a $n-1", "XGROUP SETID = XGROUP SETID a g $r"),
		stream.pipelined(1).with("XRANGE a - +"),
		stream.withRefill("COPY a c:$g REPLACE").with("XTRIM c:$g MAXLEN 50", "XGROUP DESTROY = XGROUP DESTROY c:$g g"),
		stream.withSetup("XREADGROUP GROUP g c COUNT 10 STREAMS a >").withRefill("COPY a c:$g REPLACE").with("XGROUP DELCONSUMER = XGROUP DELCONSUMER c:$g g c"),
		stream.onCopies().with("XDEL c:$g $e-0", "XDELEX c:$g IDS 1 $e-0", "XREADGROUP GROUP g c COUNT 1 STREAMS c:$g >",
			"XGROUP CREATE = XGROUP CREATE c:$g g$e 0", "XGROUP CREATECONSUMER = XGROUP CREATECONSUMER c:$g g c$e"),
		pending.with("XPENDING a g - + 10", "XCLAIM a g d 0 $r-0", "XAUTOCLAIM a g d 0 $r-0 COUNT 10", "XINFO STREAM = XINFO STREAM a",
			"XINFO GROUPS = XINFO GROUPS a", "XINFO CONSUMERS = XINFO CONSUMERS a g"),
		pending.onCopies().with("XACK c:$g g $e-0", "XACKDEL c:$g g IDS 1 $e-0"),
	)
}
