package command

import (
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/reserve"
)

// RestoreOf returns a RESTORE or DEL that gives a key its current value and TTL. The key's stripe must be locked.
func (c *Call) RestoreOf(key []byte) [][]byte {
	defer c.DB.MuteLookups(c.DB.MuteLookups(true))
	return c.restored(key, expireOf(c.DB.Peek(key)))
}

// AdmitDuplicate returns an error unless a second copy of a value of the given size fits into memory, after
// evictions. If the command adds data, the copy must also fit the quota of its key.
func (c *Call) AdmitDuplicate(key []byte, size int64) protocol.Error {
	b := &c.Budget
	if b.Node == nil {
		return ""
	}
	if limit := b.Node.MaxMemory(); limit > 0 {
		if 2*size > limit-reserve.Fragmentation.Of(limit) {
			return errValueMemory(2*size, limit)
		}
		node := Call{DB: b.Node.View(), Budget: *b} // c.DB sees one partition only
		if !node.canFree(size) {
			return errNotEvictable(size, limit)
		}
	}
	if c.Cmd.Growth != nil && b.Node.Bounded() && !b.QuotaAdmitted {
		if prefix := b.Node.CannotFit(c.DB.Index(), key, 0, size); prefix != "" {
			return protocol.PrefixFull(prefix)
		}
	}
	return ""
}
