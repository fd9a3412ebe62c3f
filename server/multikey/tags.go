package multikey

import (
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/value"
)

// A tagged value is valid while its number (value.Lease.Born) is at least that of the last invalidation of each tag.
// Every partition has its own numbers, so a value that moves gets a new one.

// tagsSince replies with the number of the last invalidation of any of the tags in the key's partition.
func tagsSince(c *command.Call) {
	var last uint64
	ledger := c.DB.LedgerOf(c.Args[1])
	for tag := range value.Tags(c.Args[2]) {
		last = max(last, ledger.Since(tag))
	}
	c.Out.Int(int64(last))
}

// bornAt returns the number for a valid value that moves to key. With 0, all earlier invalidations apply to it.
func (c *call) bornAt(key, tags []byte) uint64 {
	if len(tags) == 0 {
		return 0
	}
	reply := c.step(c.db.Index(), []byte(tagsName), key, tags)
	if failed(reply) {
		return 0
	}
	return uint64(intOf(reply))
}

// renumber updates a packed value that moves to key.
func (c *call) renumber(key, packed []byte) {
	if len(packed) == 0 || packed[0] != formLeased {
		return
	}
	payload := packed[9:]
	l, _, _ := value.ReadLease(payload)
	l.Born = c.bornAt(key, l.Tags)
	l.Put(payload)
}
