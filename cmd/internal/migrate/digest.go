package migrate

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/maphash"
	"math"
	"strconv"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/rdb"
)

// digest summarizes a key independently of its encoding. The zero value is a missing key.
type digest struct {
	exists   bool
	expireAt int64
	sum      uint64
	lease    leaseInfo
}

// matches reports whether the target's digest is correct for the source's digest d. The source
// hides an expired key before it sends the DEL. The target may lack a read-through value, which
// the application loads again.
func (d digest) matches(target digest, now time.Time) bool {
	if !d.exists && target.expireAt > 0 && target.expireAt <= now.Add(releaseMargin).UnixMilli() {
		return true
	}
	return d == target || d.lease.leased && !target.exists
}

// largeValue is the memory usage above which a value is read in pages instead of with DUMP.
const largeValue = 4 << 20

// readSizes adds the memory usage of keys to sizes. It is 0 if the server does not report it.
func (n *node) readSizes(db int, keys []string, sizes map[string]int64) error {
	var b batch
	for _, key := range keys {
		b.add("MEMORY", "USAGE", key)
	}
	if err := n.use(db); err != nil {
		return err
	}
	return n.pipeline(&b, func(i int, r protocol.Reply) error {
		sizes[keys[i]] = r.Int
		return nil
	})
}

// readDigests adds the digests of keys to digests.
func (n *node) readDigests(db int, keys []string, sizes map[string]int64, digests map[string]digest) error {
	if err := n.use(db); err != nil {
		return err
	}
	for len(keys) > 0 {
		count, size := 0, int64(0)
		for count < len(keys) && size+sizes[keys[count]] <= largeValue {
			count, size = count+1, size+sizes[keys[count]]
		}
		read := n.digestDumps
		if count == 0 {
			count, read = 1, n.digestLarge
		}
		if err := read(keys[:count], digests); err != nil {
			return err
		}
		keys = keys[count:]
	}
	return nil
}

func (n *node) digestDumps(keys []string, digests map[string]digest) error {
	var b batch
	for _, key := range keys {
		b.add("DUMP", key)
		b.add("PEXPIRETIME", key)
	}
	var h hasher
	var dumped bool
	return n.pipeline(&b, func(i int, r protocol.Reply) error {
		key := keys[i/2]
		if err := replyError(r); err != nil {
			return fmt.Errorf("cannot read key %s from %s: %w", quote(key), n.addr, err)
		}
		if i%2 == 0 {
			h, dumped = hasher{}, len(r.Str) > 0
			if p, err := rdb.Open(r.Str); err != nil || p.Read(rdb.Limits{}, &h) != nil {
				h.add(r.Str)
			}
		} else if dumped && r.Int != noSuchKey && (h.count > 0 || h.kind != rdb.Hash) {
			digests[key] = digest{exists: true, expireAt: released(r.Int), sum: h.sum}
		}
		return nil
	})
}

// noSuchKey is the reply of PEXPIRETIME and PTTL for a missing key.
const noSuchKey = -2

// digestLarge reads a single value in pages. It omits a stream's groups and the TTLs of hash fields.
func (n *node) digestLarge(keys []string, digests map[string]digest) error {
	key := keys[0]
	kind, err := n.do("TYPE", key)
	if err != nil {
		return err
	}
	var h hasher
	switch string(kind.Str) {
	case "string":
		err = n.hashRanges(&h, 1<<20, "GETRANGE", key)
	case "list":
		err = n.hashRanges(&h, pageKeys, "LRANGE", key)
	case "zset":
		err = n.hashRanges(&h, pageKeys, "ZRANGE", key, "WITHSCORES")
	case "set":
		err = n.hashScan(&h, "SSCAN", key, 1)
	case "hash":
		err = n.hashScan(&h, "HSCAN", key, 2)
	case "stream":
		err = n.hashEntries(&h, key)
	default:
		return n.digestDumps(keys, digests)
	}
	if err != nil {
		return err
	}
	at, err := n.do("PEXPIRETIME", key)
	if at.Int != noSuchKey {
		digests[key] = digest{exists: true, expireAt: released(at.Int), sum: h.sum}
	}
	return err
}

func (n *node) hashRanges(h *hasher, step int, name, key string, options ...string) error {
	for from := 0; ; from += step {
		r, err := n.do(append([]string{name, key, strconv.Itoa(from), strconv.Itoa(from + step - 1)}, options...)...)
		if err != nil || len(r.Str)+len(r.Elems) == 0 {
			return err
		}
		for i, e := range r.Elems {
			if name == "ZRANGE" && i%2 == 1 { // servers format scores differently
				score, _ := strconv.ParseFloat(string(e.Str), 64) //nolint:errcheck // a malformed score shows as a difference
				e.Str = scoreBytes(score)
			}
			h.append(e.Str)
		}
		h.append(r.Str)
	}
}

func (n *node) hashScan(h *hasher, name, key string, width int) error {
	for cursor, more := "0", true; more; more = cursor != "0" {
		r, err := n.do(name, key, cursor, "COUNT", strconv.Itoa(pageKeys))
		if err != nil || len(r.Elems) != 2 {
			return err
		}
		cursor = string(r.Elems[0].Str)
		for page := r.Elems[1].Elems; len(page) >= width; page = page[width:] {
			h.add(page[0].Str, page[width-1].Str)
		}
	}
	return nil
}

func (n *node) hashEntries(h *hasher, key string) error {
	for from := "-"; ; {
		r, err := n.do("XRANGE", key, from, "+", "COUNT", strconv.Itoa(pageKeys))
		if err != nil || len(r.Elems) == 0 {
			return err
		}
		for _, entry := range r.Elems {
			if len(entry.Elems) != 2 {
				return fmt.Errorf("%s sent a malformed reply to XRANGE", n.addr)
			}
			from = "(" + string(entry.Elems[0].Str)
			h.append(entry.Elems[0].Str)
			for _, field := range entry.Elems[1].Elems {
				h.append(field.Str)
			}
		}
	}
}

// hasher is the sink that computes a digest's sum.
type hasher struct {
	kind            rdb.Kind
	sum, count      uint64
	group, consumer []byte
}

var hashSeed = maphash.MakeSeed()

// add includes an element whose position does not matter.
func (h *hasher) add(parts ...[]byte) {
	sum := uint64(h.kind)
	for _, part := range parts {
		sum = maphash.Comparable(hashSeed, [2]uint64{sum, maphash.Bytes(hashSeed, part)})
	}
	h.sum, h.count = h.sum+sum, h.count+1
}

// append includes an element together with its position.
func (h *hasher) append(element []byte) { h.add(numberBytes(h.count), element) }

func numberBytes(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n) }

func scoreBytes(score float64) []byte {
	if score == 0 { // some encodings drop the sign of -0
		return nil
	}
	return numberBytes(math.Float64bits(score))
}

// Begin implements rdb.Sink.
func (h *hasher) Begin(kind rdb.Kind, _ int) error {
	h.kind = kind
	return nil
}

// String implements rdb.Sink.
func (h *hasher) String(v []byte) error {
	const hllHeader = 16
	if len(v) >= hllHeader && bytes.HasPrefix(v, []byte("HYLL")) {
		v = hllRegisters(v[4] == 0, v[hllHeader:])
	}
	h.add(v)
	return nil
}

// hllRegisters decodes a HyperLogLog, because servers can choose different encodings for it.
func hllRegisters(dense bool, body []byte) (registers []byte) {
	const count = 1 << 14
	if dense {
		for ; len(body) >= 3; body = body[3:] {
			registers = append(registers, body[0]&63, (body[0]>>6|body[1]<<2)&63, (body[1]>>4|body[2]<<4)&63, body[2]>>2)
		}
		return append(registers, body...)
	}
	for len(body) > 0 && len(registers) < count {
		op := body[0]
		value, run := byte(0), int(op&63)+1
		if body = body[1:]; op&0x80 != 0 {
			value, run = op>>2&31+1, int(op&3)+1
		} else if op&0x40 != 0 && len(body) > 0 {
			run, body = int(op&63)<<8+int(body[0])+1, body[1:]
		}
		registers = append(registers, bytes.Repeat([]byte{value}, run)...)
	}
	return append(registers, body...)
}

// Element implements rdb.Sink.
func (h *hasher) Element(v []byte) error {
	if h.kind == rdb.Set {
		h.add(v)
	} else {
		h.append(v)
	}
	return nil
}

// Field implements rdb.Sink.
func (h *hasher) Field(name, v []byte, expireAt int64) error {
	if expireAt == 0 || expireAt > time.Now().UnixMilli() {
		h.add(name, v, numberBytes(uint64(expireAt)))
	}
	return nil
}

// Member implements rdb.Sink.
func (h *hasher) Member(m []byte, score float64) error {
	h.add(m, scoreBytes(score))
	return nil
}

// Stream implements rdb.Sink. It omits times and statistics, which also differ between replicas.
func (h *hasher) Stream(part any) error {
	switch p := part.(type) {
	case rdb.StreamEntry:
		h.add(append([][]byte{rdb.AppendID(nil, p.ID)}, p.Fields...)...)
	case rdb.StreamMeta:
		h.add(rdb.AppendID(nil, p.Last))
	case rdb.StreamGroup:
		h.group = bytes.Clone(p.Name)
		h.add(h.group, rdb.AppendID(nil, p.Last))
	case rdb.StreamConsumer:
		h.consumer = bytes.Clone(p.Name)
	case rdb.StreamOwned:
		h.add(h.group, h.consumer, rdb.AppendID(nil, p.ID))
	}
	return nil
}
