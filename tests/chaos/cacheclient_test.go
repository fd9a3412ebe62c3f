package chaos

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/cachedserver/cached/protocol"
)

const (
	keptPrefix      = "kept:" // protected from eviction
	evictablePrefix = "evictable:"
	keptKeys        = 6  // per client
	keysPerBatch    = 16 // of MSET and MGET
)

// cacheClient writes evictable and protected keys, with and without TTLs. It is the only writer of
// its keys, so it knows their values. It checks that no read returns a stale, expired or previously
// evicted value, and that a protected key lives until it expires.
type cacheClient struct {
	id        int
	rnd       *rand.Rand
	connect   func() stage // to a random node
	valueSize int          // mean

	kept      [keptKeys]cacheKey
	evictable []*cacheKey
	sequence  int // makes names and values unique

	seen         removals
	transactions int
	violations   []string
}

// cacheKey is the expected state of a key.
type cacheKey struct {
	name string
	cacheValue
}

// cacheValue is a repeated word. The zero value means that the key does not exist.
type cacheValue struct {
	word     string
	repeats  int
	expireAt int64 // Unix ms; 0 means no TTL
}

func (v cacheValue) text() string { return strings.Repeat(v.word, v.repeats) }

// interval is the time between a request and its reply, in Unix ms.
type interval struct{ sent, received int64 }

// cacheOp is a command and its effect on the expected state.
type cacheOp struct {
	words  []string
	writes []*cacheKey
	apply  func(protocol.Reply, interval)
}

func newCacheClient(id int, seed uint64, valueSize int, connect func() stage) *cacheClient {
	c := &cacheClient{id: id, rnd: rand.New(rand.NewPCG(seed, uint64(id)+400)), connect: connect, valueSize: valueSize}
	for i := range c.kept {
		c.kept[i].name = keptPrefix + c.unique()
	}
	return c
}

func (c *cacheClient) unique() string {
	c.sequence++
	return fmt.Sprintf("%d.%d;", c.id, c.sequence)
}

func (c *cacheClient) newKey() *cacheKey {
	k := &cacheKey{name: evictablePrefix + c.unique()}
	c.evictable = append(c.evictable, k)
	return k
}

func (c *cacheClient) newValue() cacheValue {
	word := c.unique()
	return cacheValue{word: word, repeats: 1 + c.rnd.IntN(2*c.valueSize)/len(word)}
}

func (c *cacheClient) newExpiry() int64 { return time.Now().UnixMilli() + 1 + c.rnd.Int64N(400) }

// anyKey never returns kept[0]. That key stays cold, so any policy would evict it early.
func (c *cacheClient) anyKey() *cacheKey {
	if c.rnd.IntN(2) == 0 {
		return &c.kept[1+c.rnd.IntN(keptKeys-1)]
	}
	return c.evictable[c.rnd.IntN(len(c.evictable))]
}

// load writes a batch of new keys without TTLs.
func (c *cacheClient) load() {
	if c.kept[0].word == "" {
		c.send(c.set(&c.kept[0], 0))
	}
	op := cacheOp{words: []string{"MSET"}}
	var values []cacheValue
	for range keysPerBatch {
		k, v := c.newKey(), c.newValue()
		op.words, op.writes, values = append(op.words, k.name, v.text()), append(op.writes, k), append(values, v)
	}
	op.apply = func(protocol.Reply, interval) {
		for i, k := range op.writes {
			k.cacheValue = values[i]
		}
	}
	c.send(op)
}

// run sends commands and transactions until stop is closed. Most transactions span partitions.
func (c *cacheClient) run(stop chan struct{}) {
	for {
		select {
		case <-stop:
			return
		case <-time.After(time.Duration(c.rnd.IntN(20_000)) * time.Microsecond):
		}
		if c.rnd.IntN(3) > 0 {
			c.send(c.anyOp())
		} else if c.send(c.anyOp(), c.anyOp(), c.anyOp()) {
			c.transactions++
		}
	}
}

func (c *cacheClient) anyOp() cacheOp {
	switch k := c.anyKey(); c.rnd.IntN(10) {
	case 0:
		return c.set(k, c.newExpiry())
	case 1:
		return c.set(c.newKey(), c.newExpiry())
	case 2:
		return c.getEx(k, c.newExpiry()*c.rnd.Int64N(2))
	case 3:
		return c.rename(k, c.anyKey())
	case 4, 5:
		return c.get(k, c.anyKey())
	}
	return c.set(c.newKey(), 0)
}

func (c *cacheClient) set(k *cacheKey, expireAt int64) cacheOp {
	v := c.newValue()
	words := []string{"SET", k.name, v.text()}
	if v.expireAt = expireAt; expireAt != 0 {
		words = append(words, "PXAT", fmt.Sprint(expireAt))
	}
	return cacheOp{words, []*cacheKey{k}, func(protocol.Reply, interval) { k.cacheValue = v }}
}

func (c *cacheClient) getEx(k *cacheKey, expireAt int64) cacheOp {
	words := []string{"GETEX", k.name, "PERSIST"}
	if expireAt != 0 {
		words = []string{"GETEX", k.name, "PXAT", fmt.Sprint(expireAt)}
	}
	return cacheOp{words, []*cacheKey{k}, func(r protocol.Reply, at interval) {
		if c.checkValue(k, r, at); k.word != "" {
			k.expireAt = expireAt
		}
	}}
}

func (c *cacheClient) rename(from, to *cacheKey) cacheOp {
	return cacheOp{[]string{"RENAME", from.name, to.name}, []*cacheKey{from, to}, func(r protocol.Reply, at interval) {
		exists := r.Kind != protocol.ErrorKind
		if c.checkExists(from, exists, at); exists && from != to {
			to.cacheValue, from.cacheValue = from.cacheValue, cacheValue{}
		}
	}}
}

func (c *cacheClient) get(keys ...*cacheKey) cacheOp {
	words := []string{"MGET"}
	for _, k := range keys {
		words = append(words, k.name)
	}
	return cacheOp{words: words, apply: func(r protocol.Reply, at interval) {
		for i, k := range keys {
			c.checkValue(k, r.Elems[i], at)
		}
	}}
}

// send runs one command, or several as a transaction, and reports whether they were executed.
func (c *cacheClient) send(ops ...cacheOp) bool {
	var calls [][]string
	for _, op := range ops {
		calls = append(calls, op.words)
	}
	at := interval{sent: time.Now().UnixMilli()}
	replies, o := c.connect().act(0, calls, len(calls) > 1)
	at.received = time.Now().UnixMilli()
	failed := func(r protocol.Reply) bool { return judge(r, nil) != done }
	if o == wrong || o == done && (len(replies) != len(ops) || slices.ContainsFunc(replies, failed)) {
		c.violation("unexpected reply %.300s to %.30q", protocol.Format(protocol.Reply{Kind: protocol.ArrayKind, Elems: replies}), calls)
		o = unknown
	}
	for i, op := range ops {
		switch o {
		case done:
			op.apply(replies[i], at)
		case unknown: // the write may still take effect, so new keys replace its keys
			for _, k := range op.writes {
				prefix, _, _ := strings.Cut(k.name, ":")
				*k = cacheKey{name: prefix + ":" + c.unique()}
			}
		}
	}
	return o == done
}

func (c *cacheClient) checkValue(k *cacheKey, r protocol.Reply, at interval) {
	if c.checkExists(k, len(r.Str) > 0, at); k.word != "" && string(r.Str) != k.text() {
		c.violation("%s is %.30q (%d bytes), want %+v", k.name, r.Str, len(r.Str), k.cacheValue)
	}
}

func (c *cacheClient) checkExists(k *cacheKey, exists bool, at interval) {
	switch {
	case exists && k.word == "":
		c.violation("%s exists, but it was removed or its write was refused", k.name)
	case exists && k.expireAt != 0 && k.expireAt < at.sent:
		c.violation("%s exists %d ms after it expired", k.name, at.sent-k.expireAt)
	case exists || k.word == "":
	case k.expireAt != 0 && k.expireAt <= at.received:
		c.seen.expired++
	case strings.HasPrefix(k.name, keptPrefix):
		c.violation("protected key %s is missing, want %+v", k.name, k.cacheValue)
	default:
		c.seen.evicted++
	}
	if !exists {
		k.cacheValue = cacheValue{}
	}
}

// readAll checks every key.
func (c *cacheClient) readAll() {
	keys := slices.Clone(c.evictable)
	for i := range c.kept {
		keys = append(keys, &c.kept[i])
	}
	for batch := range slices.Chunk(keys, keysPerBatch) {
		for end := time.Now().Add(30 * time.Second); !c.send(c.get(batch...)); time.Sleep(100 * time.Millisecond) {
			if time.Now().After(end) {
				c.violation("cannot read the keys after the faults")
				return
			}
		}
	}
}

func (c *cacheClient) violation(format string, args ...any) {
	if len(c.violations) < 10 {
		c.violations = append(c.violations, time.Now().Format("15:04:05.000 ")+fmt.Sprintf(format, args...))
	}
}
