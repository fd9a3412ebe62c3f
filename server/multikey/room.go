package multikey

import (
	"cmp"
	"math"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/store"
)

// A command measures large sources before it copies them, so that the nodes can free memory first.

// largeCopy is the size from which memory is freed before a copy.
const largeCopy = 2 << 20

// storedSize replies with the total size of the values of keys. It does not count as an access.
func storedSize(c *command.Call) {
	var size int64
	for _, key := range c.Args[1:] {
		size += sizeOf(c.DB, key)
	}
	c.Out.Int(size)
}

// sizeOf returns the stored size of a key's value, or 0 if the key does not exist.
func sizeOf(db *store.DB, key []byte) int64 {
	if v, found := db.Peek(key); found {
		return v.Size()
	}
	return 0
}

// largeSize returns the total size of a command's sources, or 0 if no memory is freed for them.
func (c *call) largeSize(db int, keys [][]byte) (size int64) {
	if c.makeRoom == nil {
		return 0
	}
	err := c.byPartition(keys, func(keys [][]byte) []byte {
		reply := c.step(db, append([][]byte{[]byte(sizeName)}, keys...)...)
		if failed(reply) {
			return reply
		}
		size += intOf(reply)
		return nil
	})
	if err != nil || size < largeCopy { // the next step repeats the error
		return 0
	}
	return size
}

// withheld returns the part of a copy limit that may be used only after prepareCopy. Small copies stay
// below it, and so need no round trip to measure them.
func (c *call) withheld(limit int64) int64 {
	if c.makeRoom == nil {
		return 0
	}
	return max(limit-largeCopy, 0)
}

// prepareCopy frees memory for copying the values of keys, unless the command may be refused for their size.
func (c *call) prepareCopy(db int, keys [][]byte, limit int64) {
	size := c.movedSize
	if !c.moves {
		size = c.largeSize(db, keys)
	}
	if size == 0 || size > limit || !c.canStore(size) {
		return
	}
	c.Budget.Attempt().Moved += c.movedSize
	c.makeRoom(size)
}

// canStore reports whether a result of the given size is certain to be accepted.
func (c *call) canStore(size int64) bool { return c.Cmd.Growth == nil || c.CanDuplicate(size) }

// declinedMove returns the reply of a move that does nothing because its destination exists, or nil.
func (c *call) declinedMove(from, to int) []byte {
	defer c.clear()
	keys := c.keys()
	c.standIn(from, keys[0], c.movedKind.String())
	if err := c.standIns(to, keys[1:]); err != nil {
		return err
	}
	if reply, events := c.native(c.Args); len(events) == 0 {
		return reply
	}
	return nil
}

// staysPacked reports whether a value can be passed on to its destination without being unpacked.
func (c *call) staysPacked(packed []byte) bool {
	switch {
	case !c.moves || packed[0] == formLeased:
		return false
	case packed[0] == formDump:
		return c.canStore(cmp.Or(c.movedSize, math.MaxInt64)) // an unmeasured value may have any size
	}
	return len(packed) >= store.PinMin && c.canStore(int64(len(packed)))
}
