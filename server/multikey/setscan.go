package multikey

import (
	"bytes"
	"hash/maphash"
	"math"
	"slices"
	"strconv"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/store"
)

// SUNION, SINTER and SDIFF read sets that are too large to copy in pages, so that the reply is the only copy of
// the members. The partitions are locked, so SSCAN returns each member exactly once.

const (
	// pageBytes is the target size of a page.
	pageBytes = 128 << 10
	// memberFraming estimates the bytes that a member needs in a reply beyond its stored size.
	memberFraming = 8
)

// scansSets reports whether scanSets can run the call. The working memory is its only limit.
func (c *call) scansSets() bool {
	return slices.Contains([]string{"SUNION", "SINTER", "SDIFF"}, c.Cmd.Name) && c.Budget.Limit(1) < math.MaxInt64
}

// scanSets writes the call's reply, or returns an error.
func (c *call) scanSets(db int) (err []byte) {
	sets, err := c.operands(db, c.keys())
	if err != nil {
		return err
	}
	sizes := map[string]int64{}
	for _, o := range sets {
		if o.kind != store.Set.String() && o.kind != store.None.String() && o.kind != hidden {
			return errorReply(protocol.ErrWrongType)
		}
		reply := c.step(db, []byte(sizeName), o.key)
		if failed(reply) {
			return reply
		}
		sizes[string(o.key)] = intOf(reply) + o.members*memberFraming
	}
	scanned, probed := c.splitOperands(sets)
	var size, members int64
	for _, o := range scanned {
		size, members = size+sizes[string(o.key)], members+o.members
	}
	limit := min(c.Budget.ReplyLimit(), math.MaxInt32)
	result := setReply{out: c.Out, room: max(min(size, limit-c.Budget.Held), 0), limit: limit - c.Budget.Held}
	if len(scanned) > 1 {
		result.slots = min(members, limit/memberFraming)*5/4 + 1
	}
	c.Budget.DeferReply(result.room)
	if c.Budget.CoverComing(c.copied + result.memory()); c.Budget.Attempt().Unwound() {
		return errorReply(protocol.ErrOOM)
	}
	result.begin()
	for _, o := range scanned {
		count := max(o.members*pageBytes/max(sizes[string(o.key)], 1), 1)
		err = c.eachPage(db, o.key, min(count, probeStep), func(page [][]byte) []byte {
			page, err := c.filterPage(db, page, probed)
			if err == nil && !result.add(page) {
				return errorReply(command.ErrReplyMemory(limit))
			}
			return err
		})
		if err != nil {
			c.Out.Truncate(result.start)
			return err
		}
	}
	c.Out.FillSet(result.header, int(result.members))
	return nil
}

// splitOperands returns the sets whose members may be in the result, and the keys that filter these members.
func (c *call) splitOperands(sets []operand) (scanned []operand, probed [][]byte) {
	switch {
	case subtracts(c.Cmd):
		return sets[:1], c.keys()[1:]
	case intersects(c.Cmd):
		slices.SortStableFunc(sets, byMembers)
		for _, o := range sets[1:] {
			probed = append(probed, o.key)
		}
		return sets[:1], probed
	}
	return sets, nil
}

// eachPage passes the members of a set to visit, about count at a time, until visit returns an error.
func (c *call) eachPage(db int, key []byte, count int64, visit func(page [][]byte) (err []byte)) (err []byte) {
	var page [][]byte
	for cursor := []byte("0"); ; {
		reply := c.step(db, []byte("SSCAN"), key, cursor, []byte("COUNT"), strconv.AppendInt(nil, count, 10))
		if failed(reply) {
			return reply
		}
		cursor, reply = cutBulk(skipLine(reply))
		for page, reply = page[:0], skipLine(reply); len(reply) > 0; {
			var member []byte
			member, reply = cutBulk(reply)
			page = append(page, member)
		}
		if err := visit(page); err != nil || string(cursor) == "0" {
			return err
		}
	}
}

// filterPage keeps the members that are in all of the sets for an intersection, and otherwise those in none.
func (c *call) filterPage(db int, page, keys [][]byte) (kept [][]byte, err []byte) {
	for _, key := range keys {
		if len(page) == 0 {
			break
		}
		reply := c.step(db, append([][]byte{[]byte("SMISMEMBER"), key}, page...)...)
		if failed(reply) {
			return nil, reply
		}
		kept = page[:0]
		for _, member := range page {
			if reply = skipLine(reply); (reply[1] == '1') == intersects(c.Cmd) {
				kept = append(kept, member)
			}
		}
		page = kept
	}
	return page, nil
}

func skipLine(b []byte) []byte { return b[bytes.IndexByte(b, '\n')+1:] }

// cutBulk returns the content of the bulk string with which b begins, and the bytes after that string.
func cutBulk(b []byte) (content, rest []byte) {
	head, rest, _ := bytes.Cut(b, []byte("\r\n"))
	n, _ := protocol.ParseInt(head[1:])
	return rest[:n], rest[n+2:]
}

// setReply writes distinct members. Its hash table refers to the reply instead of copying them.
type setReply struct {
	out         *protocol.Writer
	room, limit int64 // expected and largest size in bytes
	slots       int64 // of offsets; 0 if there can be no duplicates

	start, header int // marks in out
	members       int64
	seed          maphash.Seed
	offsets       []uint32 // position of a member after start, plus 1; open addressing
}

// memory returns the bytes that begin allocates.
func (r *setReply) memory() int64 { return r.room + 4*r.slots }

func (r *setReply) begin() {
	r.out.Grow(int(r.room) + pageBytes)
	r.start, r.seed, r.offsets = r.out.Mark(), maphash.MakeSeed(), make([]uint32, r.slots)
	r.header = r.out.Deferred()
}

// add writes the new members of a page, and returns false if the reply would exceed its limit.
func (r *setReply) add(page [][]byte) bool {
	for _, member := range page {
		if r.slots > 0 && !r.insert(member) {
			continue
		}
		if r.members++; int64(r.out.Mark()-r.start+len(member)) > r.limit || r.members == r.slots {
			return false
		}
		r.out.Bulk(member)
	}
	return true
}

// insert records that a member will be written next. It returns false if the reply has the member already.
func (r *setReply) insert(member []byte) bool {
	written, _ := r.out.Since(r.start)
	i := maphash.Bytes(r.seed, member) % uint64(r.slots)
	for ; r.offsets[i] != 0; i = (i + 1) % uint64(r.slots) {
		if other, _ := cutBulk(written[r.offsets[i]-1:]); bytes.Equal(other, member) {
			return false
		}
	}
	r.offsets[i] = uint32(len(written) + 1)
	return true
}
