package command

import (
	"encoding/binary"
	"slices"
	"strconv"
)

// A session puts back the elements of a blocking pop whose client has left. This file has the commands for that, which
// only nodes can send.

const (
	// PutBackName is the command that returns popped elements to their key.
	PutBackName = "~PUTBACK"
	// NotedPopPrefix precedes the name of a blocking pop whose reply, if it has elements, ends with its Popped.
	NotedPopPrefix = "~"
)

// Popped is what a session must know to put back the elements of a blocking pop.
type Popped struct {
	Since     int64 // ms; a flush at this time or later follows the pop
	ExpireAt  int64 // ms; of the key, or 0
	Immediate bool  // the call did not block
}

// An encoded Popped follows a reply. Its last byte distinguishes it from RESP:
//
//	since u64 | expire at u64 | immediate u8 | poppedMark
const (
	PoppedSize = 18
	poppedMark = 1
)

// Append appends the encoding of p to a reply, unless p is zero.
func (p Popped) Append(reply []byte) []byte {
	if p.Since == 0 {
		return reply
	}

	reply = binary.LittleEndian.AppendUint64(reply, uint64(p.Since))
	reply = binary.LittleEndian.AppendUint64(reply, uint64(p.ExpireAt))
	if p.Immediate {
		return append(reply, 1, poppedMark)
	}
	return append(reply, 0, poppedMark)
}

// CutPopped reverses Popped.Append.
func CutPopped(b []byte) (reply []byte, p Popped) {
	end := len(b) - PoppedSize
	if end < 0 || b[len(b)-1] != poppedMark {
		return b, p
	}

	p.Since = int64(binary.LittleEndian.Uint64(b[end:]))
	p.ExpireAt = int64(binary.LittleEndian.Uint64(b[end+8:]))
	p.Immediate = b[end+16] == 1
	return b[:end], p
}

// notePop sets c.Popped before a pop takes elements, because the key may be deleted with the last one.
func (c *Call) notePop(key []byte) {
	if c.Cmd.Is(Blocking) {
		c.Popped = Popped{Since: max(c.Now, c.DB.LastFlush(key)+1), ExpireAt: expireOf(c.DB.Peek(key))}
	}
}

// PutBackCommands returns the rows of PutBackName and of the noted pops. A transaction uses a noted pop because
// its steps may run on other nodes, which return only replies.
func PutBackCommands() []Command {
	// Without DenyOOM, it is admitted when memory is full. Chooses makes the leader decide, because replicas
	// may not know of the same flushes.
	rows := []Command{{
		Name: PutBackName, Group: "generic", Syntax: "key since expire-at command arg [arg ...]",
		Flags: Write | Chooses, Keys: key(RW | Insert), Run: putBack,
	}}

	for _, row := range blockingCommands {
		if row.Is(DenyOOM) { // a move needs no undo
			continue
		}
		name, pop := []byte(row.Name), row.Run
		row.Name = NotedPopPrefix + row.Name
		row.Run = func(c *Call) {
			c.Popped = Popped{}
			pop(c)
			c.Out.Raw(c.Popped.Append(nil))
			c.tellInstead(append([][]byte{name}, c.Args[1:]...))
		}
		rows = append(rows, row)
	}
	return rows
}

// PutBackCall returns the call of PutBackName for undo, which is LPUSH, RPUSH or ZADD.
func (p Popped) PutBackCall(undo [][]byte) [][]byte {
	head := [][]byte{[]byte(PutBackName), undo[1], strconv.AppendInt(nil, p.Since, 10), strconv.AppendInt(nil, p.ExpireAt, 10), undo[0]}
	return append(head, undo[2:]...)
}

// putBack drops the elements if they would have been flushed or have expired in their key. A key that exists keeps
// its own TTL, which may be newer.
func putBack(c *Call) {
	args, key := c.Args, c.Args[1]
	since, _ := ParseInt(args[2])
	expireAt, _ := ParseInt(args[3])
	_, exists := c.DB.Peek(key)
	if exists {
		expireAt = 0
	}
	if c.DB.LastFlush(key) >= since || expireAt != 0 && expireAt <= c.Now {
		c.Out.Int(0)
		return
	}

	undo := slices.Concat([][]byte{args[4], key}, args[5:])
	c.Args = undo
	switch string(undo[0]) {
	case "LPUSH":
		c.push(left, false)
	case "RPUSH":
		c.push(right, false)
	default:
		zadd(c)
	}
	c.Args = args
	c.tellInstead(undo)

	if expireAt != 0 && c.DB.Expire(key, expireAt) {
		c.Notify(NotifyGeneric, "expire", key)
		c.tellInstead([][]byte{[]byte("PEXPIREAT"), key, args[3]})
	}
}
