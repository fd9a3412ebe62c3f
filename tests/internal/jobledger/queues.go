package jobledger

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/cachedserver/cached/protocol"
)

// kind is a way to pop jobs. In its commands, $q is the queue, $t and $ms are the timeout, and $job is a job.
// {$q}:x is in the queue's slot, and $q:x is usually in another partition. Semicolons separate a pipeline.
type kind struct {
	name      string
	push, pop string
	count     int    // the most jobs per pop
	finish    string // frees the memory of a received job; $id is its stream ID
}

const (
	pushList = "LPUSH $q $job"
	pushZSet = "ZADD $q 0 $job"
	// script runs the command that its argument names on its key.
	script = "EVAL return(redis.call(ARGV[1],KEYS[1])) 1 "
)

var kinds = []kind{
	{"brpop", pushList, "BRPOP $q $t", 1, ""},
	{"blpop", "RPUSH $q $job", "BLPOP {$q}:x $q $t", 1, ""},
	{"spanning", pushList, "BRPOP $q:x $q:y $q $t", 1, ""},
	{"pipelined", pushList, script + "{$q}:x INCR; BRPOP $q $t", 1, ""},
	{"blmpop", pushList, "BLMPOP $t 1 $q RIGHT COUNT 3", 3, ""},
	{"blmove", pushList, "BLMOVE $q $q:x RIGHT LEFT $t", 1, "DEL $q:x"},
	{"brpoplpush", pushList, "BRPOPLPUSH $q {$q}:x $t", 1, "DEL {$q}:x"},
	{"bzpopmin", pushZSet, "BZPOPMIN $q $t", 1, ""},
	{"bzpopmax", pushZSet, "BZPOPMAX $q:x $q $t", 1, ""},
	{"bzmpop", pushZSet, "BZMPOP $t 1 $q MIN", 1, ""},
	{"xreadgroup", "XADD $q * f $job", "XREADGROUP GROUP g c COUNT 1 BLOCK $ms STREAMS $q >", 1, "XDEL $q $id"},
	{"rpop", pushList, "RPOP $q", 1, ""},
	{"lpop", "RPUSH $q $job", "LPOP $q 3", 3, ""},
	{"lmpop", pushList, "LMPOP 2 $q:x $q RIGHT", 1, ""},
	{"lmove", pushList, "LMOVE $q {$q}:x RIGHT LEFT", 1, "DEL {$q}:x"},
	{"zpopmin", pushZSet, "ZPOPMIN $q", 1, ""},
	{"zmpop", pushZSet, "ZMPOP 1 $q MAX", 1, ""},
	{"spop", "SADD $q $job", "SPOP $q", 1, ""},
	{"exec", pushList, "MULTI; RPOP $q; EXEC", 1, ""},
	{"script", pushList, script + "$q RPOP", 1, ""},
}

func (k kind) blocks() bool   { return strings.Contains(k.pop, "$t") || k.isStream() }
func (k kind) isStream() bool { return strings.HasPrefix(k.push, "XADD") }

// queue is a key whose workers all pop in the same way.
type queue struct {
	kind
	key     string
	backlog atomic.Int32 // an estimate
}

// commands expands a template. pairs are further variables, each followed by its value.
func (q *queue) commands(template string, pairs ...string) (pipeline [][]string) {
	for line := range strings.SplitSeq(strings.ReplaceAll(template, "$q", q.key), ";") {
		words := strings.Fields(line)
		for i, word := range words {
			for p := 0; p < len(pairs); p += 2 {
				if word == pairs[p] {
					words[i] = pairs[p+1]
				}
			}
		}
		pipeline = append(pipeline, words)
	}
	return pipeline
}

// Size returns the size of a job, from 100 B to 1 MB. Large jobs are rare, because they are slow.
func Size(rnd *rand.Rand) int {
	switch n := rnd.IntN(100); {
	case n < 40:
		return 100
	case n < 80:
		return 2_000
	case n < 96:
		return 20_000
	case n < 99:
		return 200_000
	}
	return maxReply
}

const (
	maxReply  = 1_000_000 // bytes of jobs that one pop returns
	jobPrefix = "job:"
	idDigits  = 9
)

func payload(id, size int) string {
	return fmt.Sprintf("%s%0*d", jobPrefix, idDigits, id) + strings.Repeat(".", size-len(jobPrefix)-idDigits)
}

// receiveAll records the jobs in a reply of any shape, and returns their number.
func (l *Ledger) receiveAll(r protocol.Reply) (count int) {
	if rest, ok := bytes.CutPrefix(r.Str, []byte(jobPrefix)); ok {
		if id, err := strconv.Atoi(string(rest[:idDigits])); err == nil {
			l.Receive(id, len(r.Str))
			count++
		}
	}
	for _, e := range r.Elems {
		count += l.receiveAll(e)
	}
	return count
}
