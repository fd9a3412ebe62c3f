package sim

import (
	"strconv"
	"strings"
)

// command adds the requests of one command.
func (m *monitorLog) command(name string, args [][]byte) {
	switch name {
	case "FLUSHALL":
		m.flush(keyScope{-1, -1})
	case "FLUSHDB":
		m.flush(keyScope{m.scope.db, -1})
	case "EVAL", "EVALSHA", "EVAL_RO", "EVALSHA_RO", "FCALL", "FCALL_RO": // their commands have lines of their own
	case "AUTH", "CLIENT", "CLUSTER", "COMMAND", "DBSIZE", "DISCARD", "ECHO", "EXEC", "HELLO", "INFO", "KEYS", "MULTI",
		"PING", "PUBLISH", "QUIT", "SCAN", "SCRIPT", "SELECT", "SUBSCRIBE", "TIME", "UNWATCH", "WATCH":
	default:
		if len(args) == 0 || !m.readCommand(name, args) && !m.writeCommand(name, args) {
			m.ignored[name]++
		}
	}
}

// readCommand reports whether it knows the command. args is not empty.
func (m *monitorLog) readCommand(name string, args [][]byte) bool {
	switch name {
	case "GET", "GETRANGE", "GETBIT", "BITCOUNT", "STRLEN", "JSON.GET", "BF.EXISTS", "GEOPOS", "GEOSEARCH",
		"HGET", "HMGET", "HGETALL", "HEXISTS", "HKEYS", "HVALS", "HLEN", "HSCAN", "LINDEX", "LLEN", "LRANGE",
		"SCARD", "SISMEMBER", "SMISMEMBER", "SMEMBERS", "SRANDMEMBER", "SSCAN", "XLEN", "XRANGE", "XREVRANGE",
		"ZCARD", "ZCOUNT", "ZRANGE", "ZRANGEBYSCORE", "ZRANK", "ZREVRANGE", "ZREVRANGEBYSCORE", "ZREVRANK", "ZSCAN", "ZSCORE", "ZMSCORE":
		m.read(m.key(args[0]), OpDefault, true)
	case "MGET", "TOUCH", "SINTER", "SUNION", "SDIFF", "PFCOUNT":
		for _, key := range args {
			m.read(m.key(key), OpDefault, true)
		}
	case "EXISTS", "TYPE", "TTL", "PTTL":
		for _, key := range args {
			m.read(m.key(key), OpPeek, false)
		}
	case "GETEX":
		key := m.key(args[0])
		if len(args) > 1 {
			m.expire(key, m.ttlOption(key, args[1:]))
		}
		m.read(key, OpDefault, true)
	case "GETDEL":
		m.read(m.key(args[0]), OpLookup, false)
		m.emit(m.key(args[0]), OpDelete, false)
	default:
		return false
	}
	return true
}

// writeCommand is like readCommand.
func (m *monitorLog) writeCommand(name string, args [][]byte) bool {
	arg := func(i int) []byte { return cell(args, i) }
	switch name {
	case "SET", "SETNX", "GETSET":
		key := m.key(args[0])
		m.set(key, unescapedSize(arg(1)), m.ttlOption(key, args[min(2, len(args)):]))
	case "SETEX", "PSETEX":
		m.set(m.key(args[0]), unescapedSize(arg(2)), ttlSeconds(m.millisLeft(name, arg(1))))
	case "MSET", "MSETNX":
		for i := 0; i < len(args); i += 2 {
			m.set(m.key(args[i]), unescapedSize(arg(i+1)), 0)
		}
	case "INCR", "INCRBY", "INCRBYFLOAT", "DECR", "DECRBY", "APPEND", "SETRANGE", "SETBIT", "JSON.SET", "BF.ADD", "PFADD", "GEOADD",
		"HSET", "HMSET", "HSETNX", "HINCRBY", "HINCRBYFLOAT", "LPUSH", "RPUSH", "SADD", "XADD", "ZADD", "ZINCRBY":
		key := m.key(args[0]) // the largest write stands for the size of the whole value
		m.write(key, max(m.history[key].size, unescapedSize(args[1:]...)), m.remainingTTL(key))
	case "DEL", "UNLINK":
		for _, key := range args {
			m.emit(m.key(key), OpDelete, false)
		}
	case "EXPIRE", "PEXPIRE", "EXPIREAT", "PEXPIREAT":
		if ms := m.millisLeft(name, arg(1)); ms > 0 {
			m.expire(m.key(args[0]), ttlSeconds(ms))
		} else {
			m.emit(m.key(args[0]), OpDelete, false)
		}
	case "PERSIST":
		m.expire(m.key(args[0]), 0)
	default:
		return false
	}
	return true
}

// set adds a write that replaces the TTL. An apparent refill may be an update after a hit, so it does too.
func (m *monitorLog) set(key, size, ttl uint32) {
	hadTTL := m.history[key].ttl != 0
	if m.write(key, size, ttl) && (hadTTL || ttl != 0) {
		m.expire(key, ttl)
	}
	m.history[key].expires = m.clock.now + int64(ttl)*1000
}

func (m *monitorLog) remainingTTL(key uint32) uint32 {
	if left := m.history[key].expires - m.clock.now; left > 0 {
		return ttlSeconds(left)
	}
	return 0
}

// ttlOption returns the TTL that the options of SET or GETEX give a key.
func (m *monitorLog) ttlOption(key uint32, options [][]byte) uint32 {
	for i, option := range options {
		switch word := strings.ToUpper(string(option)); word {
		case "EX", "PX", "EXAT", "PXAT":
			return ttlSeconds(m.millisLeft(word, cell(options, i+1)))
		case "KEEPTTL":
			return m.remainingTTL(key)
		}
	}
	return 0
}

// millisLeft converts the argument of a command or option such as EXPIRE or PXAT into a TTL.
func (m *monitorLog) millisLeft(word string, arg []byte) int64 {
	n, _ := strconv.ParseInt(string(arg), 10, 50) // saturates, so the product cannot overflow
	if word[0] != 'P' {
		n *= 1000
	}
	if strings.HasSuffix(word, "AT") {
		n -= m.clock.first + m.clock.now
	}
	return n
}
