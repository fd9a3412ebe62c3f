package load

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/cachedserver/cached/internal/errtext"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/rdb"
)

// A value that is too long for one RESTORE (a cluster takes writes of cluster-max-write, Redis
// those of proto-max-bulk-len) is made element by element, in commands of about a megabyte. Each
// waits for the one before. What may have been done is done again, so each is such that this does
// no harm; of a list, which has no such command, the length tells.

// LongValue is the length in a file from which a value is made so.
const LongValue = 16 << 20

// Lengths is a reader of a file's values that notes which are long: for [Loader.Long].
type Lengths struct {
	n    int
	long map[int]bool
}

// Skip passes over the value of the next key.
func (l *Lengths) Skip(rd *rdb.Reader) error {
	from := rd.Offset()
	err := rd.Skip()
	if rd.Offset()-from > LongValue {
		if l.long == nil {
			l.long = map[int]bool{}
		}
		l.long[l.n] = true
	}
	l.n++
	return err
}

// Long tells whether the value of the n-th key is long.
func (l *Lengths) Long(n int) bool { return l.long[n] }

// long makes a key of a long value.
func (l *Loader) long(rd *rdb.Reader, e *rdb.Entry) error {
	return l.inParts(string(e.Key), e.ExpireAt, rd.Value, rd.Skip)
}

// inParts makes a key element by element. skip is called if that is not to be; nil: there is no need.
func (l *Loader) inParts(key string, expireAt int64, read func(rdb.Sink) error, skip func() error) error {
	if done, err := l.clear(key); done || err != nil {
		if skip != nil {
			err = errtext.Join(err, skip())
		}
		return err
	}
	v := longValue{to: l.To, key: key}
	err := read(&v)
	if err == nil {
		err = v.end()
	}
	if err == nil && expireAt != 0 {
		err = v.do("PEXPIREAT", key, strconv.FormatInt(expireAt, 10))
	}
	l.Count.Keys++
	return err
}

// clear makes room for a key. done: one is there that is to stay.
func (l *Loader) clear(key string) (done bool, err error) {
	v := longValue{to: l.To, key: key}
	if l.Replace {
		return false, v.do("DEL", key)
	}
	there, err := v.ask("EXISTS", key)
	if err == nil && there.Int > 0 {
		l.Count.There++
		return true, nil
	}
	return false, err
}

// longValue is the sink that makes a value by many commands.
type longValue struct {
	to   *Target
	key  string
	kind rdb.Kind

	words  []string // of the command that is being gathered, without name and key
	bytes  int
	pushed int64              // elements of a list that were sent
	ends   map[int64][]string // fields of a hash, by when they expire
	group  string
	read   map[rdb.StreamID]rdb.StreamPending // of the group, not yet given to a consumer
	owner  string
}

const (
	partBytes = 1 << 20
	partWords = 4000 // Lua passes no more than some thousands to a call
)

// ask sends one command about the key, and waits for its reply.
func (v *longValue) ask(words ...string) (reply protocol.Reply, err error) {
	v.to.out.Command(words...)
	v.to.add(&command{about: about(v.key), slot: slotOf(v.key), done: func(r protocol.Reply, _ bool) error {
		reply = r
		return failure(about(v.key), r)
	}})
	return reply, v.to.Flush()
}

func (v *longValue) do(words ...string) error {
	_, err := v.ask(words...)
	return err
}

func (v *longValue) gather(words ...string) error {
	for _, w := range words {
		v.bytes += len(w)
	}
	v.words = append(v.words, words...)
	if v.bytes >= partBytes || len(v.words) >= partWords {
		return v.end()
	}
	return nil
}

// end sends what is gathered.
func (v *longValue) end() error {
	if len(v.words) == 0 {
		return nil
	}
	words := v.words
	v.words, v.bytes = nil, 0
	switch v.kind {
	case rdb.List:
		return v.push(words)
	case rdb.Set:
		return v.do(append([]string{"SADD", v.key}, words...)...)
	case rdb.ZSet:
		return v.do(append([]string{"ZADD", v.key}, words...)...)
	case rdb.Hash:
		return v.set(words)
	case rdb.JSON: // one text, which has no parts that could follow each other
		return v.do("JSON.SET", v.key, "$", words[0])
	}
	return v.do(append([]string{"EVAL", addEntries, "1", v.key}, words...)...)
}

// push adds to a list. If that was done twice, the list is cut to what it is to have.
func (v *longValue) push(words []string) error {
	v.pushed += int64(len(words))
	n, err := v.ask(append([]string{"RPUSH", v.key}, words...)...)
	if err != nil || n.Int == v.pushed {
		return err
	}
	if n.Int < v.pushed {
		return fmt.Errorf("the list holds only %d of the %d elements written. Check that no other client modifies it", n.Int, v.pushed)
	}
	return v.do("LTRIM", v.key, "0", strconv.FormatInt(v.pushed-1, 10))
}

// set adds fields to a hash, and says when they expire.
func (v *longValue) set(words []string) error {
	err := v.do(append([]string{"HSET", v.key}, words...)...)
	for at, fields := range v.ends { // order: each stands for itself
		if err == nil {
			err = v.do(append([]string{"HPEXPIREAT", v.key, strconv.FormatInt(at, 10), "FIELDS", strconv.Itoa(len(fields))}, fields...)...)
		}
	}
	v.ends = nil
	return err
}

// Begin is told of any value but a string.
func (v *longValue) Begin(kind rdb.Kind, _ int) error {
	v.kind = kind
	return nil
}

func (v *longValue) String(text []byte) error {
	for at := 0; at < len(text); at += partBytes {
		if err := v.do("SETRANGE", v.key, strconv.Itoa(at), string(text[at:min(at+partBytes, len(text))])); err != nil {
			return err
		}
	}
	return nil
}

// Element is one of a list or set.
func (v *longValue) Element(e []byte) error { return v.gather(string(e)) }

// Member is one of a sorted set.
func (v *longValue) Member(m []byte, score float64) error {
	return v.gather(strconv.FormatFloat(score, 'g', 17, 64), string(m))
}

// Field is one of a hash.
func (v *longValue) Field(name, text []byte, expireAt int64) error {
	if expireAt != 0 {
		if expireAt <= time.Now().UnixMilli() {
			return nil
		}
		if v.ends == nil {
			v.ends = map[int64][]string{}
		}
		v.ends[expireAt] = append(v.ends[expireAt], string(name))
	}
	return v.gather(string(name), string(text))
}

// addEntries adds entries to a stream: their IDs, how many words follow, and those. What is there
// was added by an earlier try.
const addEntries = `local last, at = '0-0', 1
if redis.call('EXISTS', KEYS[1]) == 1 then
  local newest = redis.call('XREVRANGE', KEYS[1], '+', '-', 'COUNT', 1)
  if newest[1] then last = newest[1][1] end
end
local function after(a, b)
  local ams, aseq = a:match('(%d+)-(%d+)')
  local bms, bseq = b:match('(%d+)-(%d+)')
  if #ams ~= #bms then return #ams > #bms end
  if ams ~= bms then return ams > bms end
  if #aseq ~= #bseq then return #aseq > #bseq end
  return aseq > bseq
end
while at <= #ARGV do
  local n = tonumber(ARGV[at + 1])
  if after(ARGV[at], last) then redis.call('XADD', KEYS[1], ARGV[at], unpack(ARGV, at + 2, at + 1 + n)) end
  at = at + 2 + n
end`

func idText(id rdb.StreamID) string {
	return strconv.FormatUint(id.Ms, 10) + "-" + strconv.FormatUint(id.Seq, 10)
}

// Stream is a part of a stream: entries first, then figures, then groups.
func (v *longValue) Stream(part any) error {
	if e, ok := part.(rdb.StreamEntry); ok {
		words := []string{idText(e.ID), strconv.Itoa(len(e.Fields))}
		for _, f := range e.Fields {
			words = append(words, string(f))
		}
		return v.gather(words...)
	}
	if err := v.end(); err != nil {
		return err
	}
	switch p := part.(type) {
	case rdb.StreamMeta:
		return v.do("XSETID", v.key, idText(p.Last), "ENTRIESADDED", strconv.FormatUint(p.Added, 10), "MAXDELETEDID", idText(p.Max))
	case rdb.StreamGroup:
		v.group, v.read = string(p.Name), map[rdb.StreamID]rdb.StreamPending{}
		words := []string{"XGROUP", "CREATE", v.key, v.group, idText(p.Last)}
		if p.Read >= 0 {
			words = append(words, "ENTRIESREAD", strconv.FormatInt(p.Read, 10))
		}
		return once(v.do(words...))
	case rdb.StreamPending:
		v.read[p.ID] = p
	case rdb.StreamConsumer:
		v.owner = string(p.Name)
		return v.do("XGROUP", "CREATECONSUMER", v.key, v.group, v.owner)
	case rdb.StreamOwned:
		was := v.read[p.ID]
		return v.do("XCLAIM", v.key, v.group, v.owner, "0", idText(p.ID), "TIME", strconv.FormatInt(was.Delivered, 10),
			"RETRYCOUNT", strconv.FormatUint(was.Count, 10), "JUSTID", "FORCE")
	}
	return nil
}

// once forgives a group that an earlier try has made.
func once(err error) error {
	if err != nil && strings.Contains(err.Error(), "BUSYGROUP") {
		return nil
	}
	return err
}

var _ rdb.Sink = (*longValue)(nil)
