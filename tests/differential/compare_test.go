package differential

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cachedserver/cached/protocol"
)

// exchange is a call and the replies of both servers.
type exchange struct {
	call          call
	origin        call // the generated call that led to this call; see deterministic
	context       context
	target        *target
	redis, cached protocol.Reply
	previous      protocol.Reply // Redis's reply to the preceding call
	elapsed       time.Duration  // since the sequence started
	sequence      []operation
}

// mismatch is a difference that ends a sequence.
type mismatch struct {
	exchange
	// allowed marks a listed difference after which the servers may hold different data.
	allowed bool
	index   int // of the operation
}

func (m *mismatch) String() string {
	return fmt.Sprintf("the replies to %v differ\n Redis: %s\ncached: %s", m.call, show(without(m.redis, internalStreamFields)), show(without(m.cached, internalStreamFields)))
}

// signature is the same for mismatches that probably have the same cause.
func (m *mismatch) signature() string {
	signature := m.call[0]
	redis, cached := without(m.redis, internalStreamFields), without(m.cached, internalStreamFields)
	for _, r := range []protocol.Reply{redis, cached} {
		if isError(r) {
			signature += fmt.Sprintf(" %.60s", r.Str)
		}
	}
	if m.call.is("XINFO", "OBJECT") {
		field := ""
		walkBoth(&redis, &cached, func(a, b *protocol.Reply) {
			if a.Kind != b.Kind || a.Int != b.Int || !bytes.Equal(a.Str, b.Str) {
				signature = m.call[0] + field + string(a.Str)
			}
			field = string(a.Str)
		})
	}
	return signature
}

func isError(r protocol.Reply) bool { return r.Kind == protocol.ErrorKind }

func failsWith(r protocol.Reply, text string) bool {
	return isError(r) && strings.Contains(string(r.Str), text)
}

func equal(a, b protocol.Reply) bool {
	return a.Kind == b.Kind && a.Int == b.Int && bytes.Equal(a.Str, b.Str) && slices.EqualFunc(a.Elems, b.Elems, equal)
}

// show formats a reply on one line, with its RESP types.
func show(r protocol.Reply) string {
	switch r.Kind {
	case protocol.IntKind, protocol.BoolKind:
		return fmt.Sprintf("%c%d", r.Kind, r.Int)
	case protocol.ArrayKind, protocol.MapKind, protocol.SetKind:
		var elems []string
		for _, e := range r.Elems {
			elems = append(elems, show(e))
		}
		return fmt.Sprintf("%c%v", r.Kind, elems)
	case protocol.BulkKind:
		return fmt.Sprintf("%.200q", r.Str)
	}
	return fmt.Sprintf("%c%s", r.Kind, r.Str)
}

// comparison runs sequences on Redis and on one target.
type comparison struct {
	*target
	sequence []operation // the one that is running
	started  time.Time
	scripts  int

	replies, errors, leaderChanges int
	succeeded                      map[string]bool // commands that both servers ran without an error
	allowedCounts                  map[string]int
}

// check returns the sequence's first unlisted difference, or nil. If a listed difference affects
// the data, check runs the sequence again without that call. It also returns the sequence that ran last.
func (c *comparison) check(sequence []operation) ([]operation, *mismatch) {
	for {
		m := c.run(sequence)
		if m == nil || !m.allowed {
			return sequence, m
		}
		sequence = slices.Concat(sequence[:m.index], sequence[m.index+1:])
	}
}

func (c *comparison) run(sequence []operation) *mismatch {
	c.reset()
	c.sequence, c.started = sequence, time.Now()
	for start, end := 0, 0; start < len(sequence); start = end {
		first := sequence[start]
		for end < len(sequence) && sequence[end].batch == first.batch {
			end++
		}
		if first.changesLeader() {
			c.changeLeader(first.abrupt)
			c.leaderChanges++
		} else if m := c.runBatch(*first.batch, sequence[start:end]); m != nil {
			m.index += start
			return m
		}
	}
	return c.compareData()
}

func (c *comparison) runBatch(b batch, ops []operation) *mismatch {
	if c.replica != nil {
		return c.replicateBatch(b, ops)
	}
	var calls, origins []call
	var indexes []int
	for i, op := range ops {
		for _, args := range deterministic(op.call) {
			calls, origins, indexes = append(calls, args), append(origins, op.call), append(indexes, i)
		}
	}
	m := c.compare(b, calls, origins)
	if m != nil {
		m.index = indexes[m.index]
	}
	return m
}

// replicateBatch sends the writes to Redis, waits for the replica, and then compares the reads.
func (c *comparison) replicateBatch(b batch, ops []operation) *mismatch {
	var writes, preparations, reads []call
	for _, op := range ops {
		if !op.call.readOnly() {
			writes = append(writes, replicable(op.call)...)
			continue
		}
		for _, args := range deterministic(op.call) {
			if args.readOnly() {
				reads = append(reads, args)
			} else {
				preparations = append(preparations, args)
			}
		}
	}
	c.replica.master.send(b, writes, scriptBody(b.resp, 0))
	if len(preparations) > 0 {
		c.replica.master.use(b).pipeline(preparations...)
	}
	if err := c.replica.catchUp(); err != nil {
		return c.replicationFailure(err, ops)
	}
	for i, op := range ops { // attributes a difference in trimming to its call
		if op.call.is("XADD", "XTRIM") && op.call.has("ACKED") {
			if m := c.compare(b, []call{{"XLEN", op.call[1]}}, []call{op.call}); m != nil {
				m.index = i
				return m
			}
		}
	}
	return c.compare(b, reads, reads)
}

// replicationFailure returns a mismatch, which is allowed if one of the operations explains err.
func (c *comparison) replicationFailure(err error, ops []operation) *mismatch {
	e := exchange{
		call: call{"INFO", "replication"}, target: c.target,
		redis:  protocol.Reply{Kind: protocol.SimpleKind, Str: []byte("in sync")},
		cached: protocol.Reply{Kind: protocol.ErrorKind, Str: []byte(err.Error())},
	}
	for i, op := range ops {
		e.origin = op.call
		if m := c.judge(e); m != nil && m.allowed {
			m.index = i
			return m
		}
	}
	return &mismatch{exchange: e}
}

// compare sends the calls to both servers. The index of a mismatch refers to calls.
func (c *comparison) compare(b batch, calls, origins []call) *mismatch {
	if len(calls) == 0 {
		return nil
	}
	c.scripts++
	body, node := scriptBody(b.resp, c.scripts), c.route(keysOf(calls))
	redis, cached := c.redis.send(b, calls, body), node.send(b, calls, body)
	last := len(calls) - 1
	if b.context.scripted() {
		again := evalSHA(body, calls)
		calls, redis, cached = append(calls, again), append(redis, c.redis.pipeline(again)...), append(cached, node.pipeline(again)...)
	}
	for i, args := range calls {
		e := exchange{args, origins[min(i, last)], b.context, c.target, redis[i], cached[i], redis[max(i-1, 0)], time.Since(c.started), c.sequence}
		if m := c.judge(e); m != nil {
			m.index = min(i, last)
			return m
		}
	}
	return nil
}

func (c *comparison) judge(e exchange) *mismatch {
	c.replies++
	cmd := e.call.row()
	if isError(e.redis) {
		c.errors++
	} else if cmd != nil && !isError(e.cached) {
		c.succeeded[cmd.FullName()] = true
	}
	if equal(e.redis, e.cached) {
		return nil
	}
	if e.normalize(); equal(e.redis, e.cached) {
		return nil
	}
	for _, d := range allowedDifferences {
		if !d.matches(e) {
			continue
		}
		c.allowedCounts[d.documented]++
		if d.scope == replyOnly || e.origin.readOnly() || isError(e.redis) && isError(e.cached) {
			return nil
		}
		return &mismatch{exchange: e, allowed: true}
	}
	return &mismatch{exchange: e}
}

// compareData compares the names, types, contents and expiry times of all keys.
func (c *comparison) compareData() *mismatch {
	for db := range 2 {
		b := batch{context: pipelined, db: db, resp: 2}
		calls := []call{{"KEYS", "*"}, {"DBSIZE"}}
		keys := c.redis.use(b).must("KEYS", "*").Elems
		sortGroups(keys, 1)
		for _, key := range keys {
			calls = append(calls, c.readKey(string(key.Str))...)
		}
		if m := c.compare(b, calls, calls); m != nil {
			return m
		}
	}
	return nil
}

func (c *comparison) readKey(key string) []call {
	calls := []call{{"TYPE", key}, {"PEXPIRETIME", key}}
	switch kind := string(c.redis.must("TYPE", key).Str); kind {
	case "string":
		return append(calls, call{"GET", key})
	case "list":
		return append(calls, call{"LRANGE", key, "0", "-1"})
	case "set":
		return append(calls, call{"SMEMBERS", key})
	case "zset":
		return append(calls, call{"ZRANGE", key, "0", "-1", "WITHSCORES"})
	case "stream":
		return append(calls, call{"XINFO", "STREAM", key, "FULL", "COUNT", "0"})
	case "hash":
		fields := c.redis.must("HKEYS", key).Elems
		times := call{"HPEXPIRETIME", key, "FIELDS", strconv.Itoa(len(fields))}
		for _, field := range fields {
			times = append(times, string(field.Str))
		}
		return append(calls, call{"HGETALL", key}, times)
	case "none": // it expired after KEYS
	default:
		c.redis.t.Fatalf("readKey does not support the type %s", kind)
	}
	return calls
}
