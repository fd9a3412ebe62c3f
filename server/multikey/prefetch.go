package multikey

import (
	"bytes"

	"github.com/cachedserver/cached/server/command"
)

// prefetchLimit is the stored size, in bytes, of the largest value that is prefetched.
const prefetchLimit = "1024"

// PrefetchCall returns the step that fetches a copy of a key if its value is small.
func PrefetchCall(key []byte) [][]byte {
	return [][]byte{[]byte(readName), []byte(prefetchLimit), []byte(quietly), key}
}

// ReadsCopy reports whether the reply of a call depends only on the content of its single key, and not on
// the time, the encoding or the internal order of elements.
func ReadsCopy(cmd *command.Command, args [][]byte) bool {
	switch cmd.FullName() {
	case "exists":
		return len(args) == 2
	case "get", "strlen", "type", "hget", "hmget", "hexists", "llen", "lindex", "lrange",
		"scard", "sismember", "zcard", "zscore", "zcount", "zrange", "zrangebyscore":
		return true
	}
	return false
}

// ReadCopy runs a call that satisfies ReadsCopy on the reply of PrefetchCall. It returns nil if that
// reply has no usable copy.
func (r *Runner) ReadCopy(c *command.Call, fetched []byte) (reply []byte) {
	_, element, _ := bytes.Cut(fetched, []byte("\r\n"))
	packed := bulkOf(element)
	if failed(fetched) || len(packed) > 0 && packed[0] == formLeased {
		return nil
	}
	defer func(now int64) { c.Now = now }(c.Now)
	c.Now = 1 // the key's leader has already checked its expiry, by its own clock
	r.with(c, func() {
		x := call{Runner: r, Call: c}
		if packed != nil {
			x.place(c.DB.Index(), c.Args[1], packed)
		}
		reply, _ = x.native(c.Args)
	})
	return reply
}
