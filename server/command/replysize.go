package command

import (
	"bytes"
	"slices"
	"strings"
	"sync"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/store"
)

// A call that cannot be deferred once it has started is measured in advance. Its preview runs as a deferred read,
// which counts the reply instead of building it.

// ReturnsData reports whether the reply of a call can be as large as the data of its keys.
func (c *Command) ReturnsData(args [][]byte) bool {
	const firstOption = 3
	return c.preview != nil && (c.Name != "SET" || len(args) > firstOption && hasWord(args[firstOption:], "GET"))
}

func hasWord(args [][]byte, word string) bool {
	return slices.ContainsFunc(args, func(arg []byte) bool { return bytes.EqualFold(arg, []byte(word)) })
}

// StoredSize returns the uncompressed size of the values of keys, which must be locked.
func StoredSize(db *store.DB, keys [][]byte) (size int64) {
	for _, key := range keys {
		if v, found := db.Peek(key); found && v.Compressed() {
			size += int64(v.Len())
		} else if found {
			size += v.Size()
		}
	}
	return size
}

var previewWriters = sync.Pool{New: func() any { return new(protocol.Writer) }}

// ReplySize returns about how many bytes a call that ReturnsData would reply with in the database of c. The call's
// keys must be locked. If they hold at most negligible bytes, it returns their size. It changes nothing.
func (c *Call) ReplySize(cmd *Command, args, keys [][]byte, negligible int64) (size int64) {
	c.DB.Begin(c.Now, true)
	size = StoredSize(c.DB, keys)
	mayExceedKeys := strings.Contains(cmd.Name, "RAND") || cmd.Beyond != nil && hasWord(args[2:], "GET")
	if size <= negligible && !mayExceedKeys {
		return size
	}
	defer c.DB.MuteLookups(c.DB.MuteLookups(true))
	defer func() { _ = recover() }() // the call itself reports a faulty handler
	out := previewWriters.Get().(*protocol.Writer)
	out.SetProto(c.Out.Proto())
	preview := Call{Cmd: cmd.preview, Args: args, DB: c.DB, Now: c.Now, Out: out, Settings: c.Settings, NoTouch: true, NoWait: true, Brief: true}
	preview.Budget = Budget{Node: c.DB.Keyspace(), Copied: true, Own: Attempt{OnShortage: Unwind, Allowance: shortReply}}
	if preview.Execute(); !preview.Later {
		size = preview.Budget.Held
	} else if cmd.Group == "json" { // a path may select any part of a document that takes too long to search
		size = min(size, unmetered)
	}
	out.Truncate(0)
	out.Shrink(unmetered)
	previewWriters.Put(out)
	return size
}

// deferWrite defers a transaction before a write whose reply needs a turn, and reports whether it did.
func (c *Call) deferWrite() bool {
	b := &c.Budget
	room := b.Attempt().Allowance - b.Held
	if b.Attempt().Allowance == 0 || !c.Cmd.Is(Write) || !c.Cmd.ReturnsData(c.Args) || c.DB.Keyspace() != b.Node {
		return false
	}
	size := c.ReplySize(c.Cmd, c.Args, c.Cmd.KeysOf(c.Args, nil), room)
	c.DB.Begin(c.Now, c.NoTouch)
	return size > shortReply && b.DeferReply(size)
}
