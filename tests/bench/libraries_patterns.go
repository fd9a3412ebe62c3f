package main

import (
	"slices"
	"strings"
)

// roundTrip is commands that a client sends together. They are templates as in commandLoad.
type roundTrip struct {
	commands [][]string
	readOnly bool
}

// libraryCall is the round trips of one call to a library. Its variables keep their values throughout.
type libraryCall []roundTrip

// libraryPattern is a workload in which each client repeatedly picks one of the operations at random.
type libraryPattern struct {
	name       string
	operations []libraryCall
}

func writing(commands ...string) roundTrip {
	return roundTrip{commands: each(commands, strings.Fields)}
}

func reading(commands ...string) roundTrip { return roundTrip{each(commands, strings.Fields), true} }

func evaluating(source, arguments string) roundTrip {
	return roundTrip{commands: [][]string{append([]string{"EVAL", source}, strings.Fields(arguments)...)}}
}

// libraryKeys gives $k 20,000 values and $r five. The payload $p is the stored value.
var libraryKeys = commandLoad{keys: 20_000, size: 5}

// libraryPatterns returns the patterns, starting with the mix.
func libraryPatterns() []libraryPattern {
	const (
		countHit  = "local hits = redis.call('INCR', KEYS[1]) if hits == 1 then redis.call('EXPIRE', KEYS[1], 60) end return hits"
		release   = "return redis.call('GET', KEYS[1]) == ARGV[1] and redis.call('DEL', KEYS[1]) or 0"
		finishJob = "redis.call('HSET', KEYS[1], 'result', ARGV[1]) return redis.call('INCR', KEYS[2])"
	)
	pattern := func(name string, trips ...roundTrip) libraryPattern {
		return libraryPattern{name, []libraryCall{trips}}
	}
	limiter := evaluating(countHit, "1 hits:$k")
	patterns := []libraryPattern{
		pattern("cache entry with two tags",
			writing("SADD brand:$r item:$k", "SET item:$k $p EX 600", "SADD category:$r item:$k", "EXPIRE category:$r 600")),
		pattern("session in MULTI", writing("MULTI", "HSET session:$k data $p", "EXPIRE session:$k 600", "SADD user:$k session:$k", "EXEC")),
		pattern("rate limiter", limiter),
		pattern("lock", writing("SET lock:$k owner NX PX 5000"), evaluating(release, "1 lock:$k owner")),
		pattern("script on two keys", evaluating(finishJob, "2 job:$k finished $p")),
		pattern("WATCH, then MULTI",
			reading("WATCH cart:$k", "GET cart:$k"), writing("MULTI", "SET cart:$k $p", "INCR updates", "EXEC")),
		pattern("queue: push in MULTI, BRPOP on five lists",
			writing("MULTI", "SADD queues $r", "LPUSH queue:$r $p", "EXEC"), writing("BRPOP [ queue:$j ] 2")),
	}
	mix := pattern("mix with 60 % GETs", writing("SET item:$k $p EX 600"))
	for _, p := range patterns {
		mix.operations = append(mix.operations, p.operations...)
	}
	mix.operations = append(mix.operations, slices.Repeat([]libraryCall{{reading("GET item:$k")}}, len(mix.operations)*60/40)...)
	batch := pattern("ten scripts in one pipeline", roundTrip{commands: slices.Repeat(limiter.commands, 10)})
	return append(slices.Insert(patterns, 0, mix), batch)
}
