package main

import (
	"fmt"
	"strings"
)

// scriptLoads are what clients run most, and what the interpreter alone does; goal is the
// processor time against Redis's.
var scriptLoads = []familyLoad{
	{what: "release a lock if owned", goal: 1.0, script: "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) else return 0 end",
		command: "1 lock:__rand_int__ token", fill: "MSET" + strings.Repeat(" lock:__rand_int__ token", 10)},
	{what: "window limiter", goal: 1.0, script: "local n = redis.call('INCR', KEYS[1]) if tonumber(n) == 1 then redis.call('EXPIRE', KEYS[1], ARGV[1]) end " +
		"if n > tonumber(ARGV[2]) then return 0 end return 1", command: "1 rate:__rand_int__ 10 100"},
	{what: "sliding log", goal: 1.0, script: "local now = tonumber(ARGV[1]) redis.call('ZREMRANGEBYSCORE', KEYS[1], '-inf', now - ARGV[2]) " +
		"if redis.call('ZCARD', KEYS[1]) < tonumber(ARGV[3]) then redis.call('ZADD', KEYS[1], now, ARGV[4]) redis.call('PEXPIRE', KEYS[1], ARGV[2]) return 1 end return 0",
		command: "1 log __rand_int__ 5000 10 member:__rand_int__"},
	{what: "loop of 20 HSET", goal: 1.2, script: "for i = 1, 20 do redis.call('HSET', KEYS[1], i, ARGV[1]) end return 20", command: "1 hash value"},
	{what: "loop of 1,000 additions", goal: 3, rate: 0.33, script: "local n = 0 for i = 1, 1000 do n = n + i end return n", command: "0"},
}

// parallelLoad is the loop of HSET in scripts that take milliseconds each, on keys of their
// own: a server that runs them side by side does more of them a second.
var parallelLoad = familyLoad{what: "loop of 5,000 HSET on separate keys", goal: 1.2, rate: 1.5,
	script: "for i = 1, tonumber(ARGV[1]) do redis.call('HSET', KEYS[1], i % 20, 'value') end return 1", command: "1 hash:__rand_int__ 5000"}

// scripts compares scripts, sixteen at a time, and long ones beside each other.
func (b *bench) scripts() error {
	ours, theirs, err := b.sides(ourPolicy, redisPolicy, "--maxmemory", "2gb")
	if err != nil {
		return err
	}
	defer ours.Kill()
	defer theirs.Kill()
	requests := 120_000
	if b.quick {
		requests /= 3
	}
	for _, f := range scriptLoads {
		if err := b.compareFamily("scripts", f, load{conns: 50, depth: 16, requests: requests}, ours, theirs); err != nil {
			return fmt.Errorf("%s: %w", f.what, err)
		}
	}
	if err := b.compareFamily("scripts", parallelLoad, load{conns: 4, depth: 1, requests: requests / 200}, ours, theirs); err != nil {
		return fmt.Errorf("%s: %w", parallelLoad.what, err)
	}
	return nil
}
