package keyuse

import "strings"

var (
	noKeys       = keyRange{}
	oneKey       = keyRange{step: 1}
	twoKeys      = keyRange{last: 1, step: 1}
	allKeys      = keyRange{last: -1, step: 1}
	allButFirst  = keyRange{first: 1, last: -1, step: 1}
	allButLast   = keyRange{last: -2, step: 1}
	pairs        = keyRange{last: -1, step: 2}
	countedKeys  = keyRange{first: 1, step: 1, counted: true}
	countedPairs = keyRange{first: 1, step: 2, counted: true}
)

var classes = byName(map[Class]string{
	// The commands that a script calls are classified individually.
	{NoEffect, noKeys}: `EVAL EVALSHA EVAL_RO EVALSHA_RO FCALL FCALL_RO
		ASKING AUTH CLIENT CLUSTER CLUSTERSCAN COMMAND DBSIZE DISCARD ECHO EXEC HELLO INFO KEYS MULTI PING PSUBSCRIBE
		PUBLISH QUIT READONLY SCAN SCRIPT SELECT SUBSCRIBE TIME UNWATCH WATCH
		INVALIDATIONS LEASEEXTEND LEASEGIVEUP LEASEINFO`,

	{Read, oneKey}: `GET GETEX GETRANGE SUBSTR STRLEN DIGEST DUMP LEASE SORT_RO GETBIT BITCOUNT BITFIELD_RO BITPOS
		HEXISTS HGET HGETALL HGETEX HKEYS HLEN HMGET HRANDFIELD HSCAN HSTRLEN HVALS HEXPIRETIME HPEXPIRETIME HPTTL HTTL
		LINDEX LLEN LPOS LRANGE SCARD SISMEMBER SMEMBERS SMISMEMBER SRANDMEMBER SSCAN XLEN XPENDING XRANGE XREVRANGE
		ZCARD ZCOUNT ZLEXCOUNT ZMSCORE ZRANDMEMBER ZRANGE ZRANGEBYLEX ZRANGEBYSCORE ZRANK
		ZREVRANGE ZREVRANGEBYLEX ZREVRANGEBYSCORE ZREVRANK ZSCAN ZSCORE
		GEODIST GEOHASH GEOPOS GEORADIUSBYMEMBER_RO GEORADIUS_RO GEOSEARCH BF.CARD BF.EXISTS BF.INFO BF.MEXISTS BF.SCANDUMP
		JSON.ARRINDEX JSON.ARRLEN JSON.GET JSON.OBJKEYS JSON.OBJLEN JSON.RESP JSON.STRLEN JSON.TYPE`,
	{Read, twoKeys}:     `LCS`,
	{Read, allKeys}:     `MGET PFCOUNT SDIFF SINTER SUNION TOUCH`,
	{Read, allButFirst}: `MLEASE`,
	{Read, allButLast}:  `JSON.MGET`,
	{Read, countedKeys}: `SINTERCARD ZDIFF ZINTER ZINTERCARD ZUNION`,
	{Peek, oneKey}:      `EXPIRETIME PEXPIRETIME PTTL TTL TYPE`,
	{Peek, allKeys}:     `EXISTS`,
	{Take, oneKey}:      `GETDEL`,

	{Replace, oneKey}:       `GETSET LEASEFILL PSETEX SET SETEX SETNX`,
	{Replace, pairs}:        `MSET MSETNX`,
	{Replace, countedPairs}: `MSETEX`,

	{Modify, oneKey}: `DECR DECRBY INCR INCRBY INCRBYFLOAT INCREX SETBIT SETRANGE BF.ADD BF.MADD PFADD JSON.MERGE JSON.SET`,
	{Put, oneKey}:    `GEOADD HINCRBY HINCRBYFLOAT HMSET HSET HSETEX HSETNX SADD ZADD ZINCRBY`,
	{Remove, oneKey}: `HDEL SREM ZREM`,
	{Push, oneKey}:   `APPEND LPUSH LPUSHX RPUSH RPUSHX XADD`,
	{Trim, oneKey}:   `LPOP LTRIM RPOP SPOP XDEL XTRIM ZPOPMAX ZPOPMIN ZREMRANGEBYRANK`,

	{Trim, allButLast}:    `BLPOP BRPOP BZPOPMAX BZPOPMIN`,
	{Expire, oneKey}:      `EXPIRE EXPIREAT PERSIST PEXPIRE PEXPIREAT`,
	{Delete, oneKey}:      `DELEX DELIFEQ`,
	{Delete, allKeys}:     `DEL INVALIDATE UNLINK`,
	{Delete, allButFirst}: `LEASEHOLD`,
	{Flush, noKeys}:       `FLUSHALL FLUSHDB INVALIDATETAG`,
})

func byName(lists map[Class]string) map[string]Class {
	index := map[string]Class{}
	for class, names := range lists {
		for name := range strings.FieldsSeq(names) {
			index[name] = class
		}
	}
	return index
}
