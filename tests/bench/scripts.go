package main

// script returns a workload that calls a script with EVALSHA. args starts with the number of keys.
func (l commandLoad) script(label, args, source string) commandLoad {
	return l.withPayload("SCRIPT", "LOAD", source).with(label + " = EVALSHA $p " + args)[0]
}

// scriptLoads returns common scripts, and scripts that measure the interpreter itself.
func scriptLoads() []commandLoad {
	common := commandLoad{keys: manyKeys}
	long := commandLoad{keys: 1000, conns: 4, depth: 1}
	return []commandLoad{
		common.withRefill("SET lock:$i token").script("release a lock if owned", "1 lock:$i token",
			"if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) else return 0 end"),
		common.script("window limiter", "1 rate:$k 10 100",
			"local n = redis.call('INCR', KEYS[1]) if tonumber(n) == 1 then redis.call('EXPIRE', KEYS[1], ARGV[1]) end "+
				"if n > tonumber(ARGV[2]) then return 0 end return 1"),
		common.script("sliding log", "1 log $i 20 10 member:$i",
			"local now = tonumber(ARGV[1]) redis.call('ZREMRANGEBYSCORE', KEYS[1], '-inf', now - ARGV[2]) "+
				"if redis.call('ZCARD', KEYS[1]) < tonumber(ARGV[3]) then redis.call('ZADD', KEYS[1], now, ARGV[4]) "+
				"redis.call('PEXPIRE', KEYS[1], ARGV[2]) return 1 end return 0"),
		common.script("loop of 20 HSET", "1 hash value", "for i = 1, 20 do redis.call('HSET', KEYS[1], i, ARGV[1]) end return 20"),
		common.script("loop of 1,000 additions", "0", "local n = 0 for i = 1, 1000 do n = n + i end return n"),
		long.script("loop of 5,000 HSET on separate keys", "1 hash:$k 5000",
			"for i = 1, tonumber(ARGV[1]) do redis.call('HSET', KEYS[1], i % 20, 'value') end return 1"),
	}
}

func (b *bench) scripts() error { return b.compareStandalone("scripts", scriptLoads()) }
