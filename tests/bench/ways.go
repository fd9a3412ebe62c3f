package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/cachedserver/cached/protocol"
)

// operation is what a client asks for again and again, each time of another key.
type operation struct {
	what    string
	suffix  string // of the row's name
	request func(key string) [][]string
	replies int // lines and strings that come back, if more than the commands: an array's head and parts
}

var operations = map[string]operation{
	"set": {what: "SET 100 B", request: func(key string) [][]string { return [][]string{{"SET", key, hundredBytes}} }},
	"get": {what: "GET 100 B", suffix: ", linearizable", request: func(key string) [][]string { return [][]string{{"GET", key}} }},
	"exec": {what: "MULTI, SET 100 B, EXEC", replies: 4, request: func(key string) [][]string {
		return [][]string{{"MULTI"}, {"SET", key, hundredBytes}, {"EXEC"}}
	}},
	"exec2": {what: "MULTI, two SETs of 100 B, EXEC", replies: 6, request: func(key string) [][]string {
		return [][]string{{"MULTI"}, {"SET", key, hundredBytes}, {"SET", "{" + key + "}:2", hundredBytes}, {"EXEC"}}
	}},
	"eval": {what: "EVAL with SET 100 B", request: func(key string) [][]string {
		return [][]string{{"EVAL", "return redis.call('SET', KEYS[1], ARGV[1])", "1", key, hundredBytes}}
	}},
	"evalget": {what: "4 GETs and an EVAL with SET 100 B", request: func(key string) [][]string {
		if protocol.Slot([]byte(key))%5 == 0 {
			return [][]string{{"EVAL", "return redis.call('SET', KEYS[1], ARGV[1])", "1", key, hundredBytes}}
		}
		return [][]string{{"GET", key}}
	}},
	"eval2": {what: "EVAL with two SETs of 100 B", request: func(key string) [][]string {
		return [][]string{{"EVAL", "redis.call('SET', KEYS[1], ARGV[1]) return redis.call('SET', KEYS[2], ARGV[1])", "2", key, "{" + key + "}:2", hundredBytes}}
	}},
	"blpop": {what: "RPUSH 100 B, BLPOP", replies: 4, request: func(key string) [][]string {
		list := "{" + key + "}:list"
		return [][]string{{"RPUSH", list, hundredBytes}, {"BLPOP", list, "1"}}
	}},
	"large": {what: "SET 1 KB with full memory", request: func(key string) [][]string { return [][]string{{"SET", key, kilobyte}} }},
	"mixed": {what: "19 GETs and a SET 20 KB with full memory", request: func(key string) [][]string {
		if protocol.Slot([]byte(key))%20 == 0 {
			return [][]string{{"SET", key, twentyKilobytes}}
		}
		return [][]string{{"GET", key}}
	}},
}

var kilobyte, twentyKilobytes = strings.Repeat("x", 1000), strings.Repeat("x", 20_000)

// way is one of the loads that both sides of a row get.
type way struct {
	chapter             string
	op                  string // of operations
	what                string // names a workload that is not in operations
	conns, depth, total int
	keys                int
	delay               time.Duration // between nodes
	where               string        // end of the row's name
}

const (
	manyKeys = 100_000
	fewKeys  = 16_384 // with 100 B each they are in the processor's caches on every node
)

func newWay(op string, conns, depth, total int) way {
	return way{op: op, conns: conns, depth: depth, total: total, keys: manyKeys}
}

// name is that of the way's rows.
func (w way) name() string {
	op := operations[w.op]
	op.what = cmp.Or(w.what, op.what)
	s := op.what + ", one conn"
	if w.conns > 1 {
		s = fmt.Sprintf("%s, %d conns", op.what, w.conns)
	}
	if w.depth > 1 {
		s += fmt.Sprintf(", pipeline %d", w.depth)
	}
	s += op.suffix
	if w.delay > 0 {
		s += fmt.Sprintf(", %g ms between nodes", float64(w.delay)/float64(time.Millisecond))
	}
	return s + w.where
}

func numbered(i int) string { return fmt.Sprintf("key:%012d", i) }

// clusterDrive is the drive of a way against our nodes.
func clusterDrive(w way, leads map[string]func(int) bool) *drive {
	var addrs []string
	for addr := range leads {
		addrs = append(addrs, addr)
	}
	slices.Sort(addrs)
	// The same keys as on one server that has them all.
	keys := make([][]string, len(addrs))
	for i := range w.keys {
		key := numbered(i)
		for s, addr := range addrs {
			if leads[addr](int(protocol.Slot([]byte(key)))) {
				keys[s] = append(keys[s], key)
			}
		}
	}
	op := operations[w.op]
	return &drive{servers: addrs, conns: w.conns, depth: w.depth, total: w.total, distinct: w.keys, replies: op.replies,
		request: func(s, i int) [][]string { return op.request(keys[s][i%len(keys[s])]) }}
}
