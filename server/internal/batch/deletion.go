package batch

import (
	"bytes"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/keypack"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/shard/host"
)

// DeletePacked runs the DEL or UNLINK of c on compressed keys, with one transaction for each share.
func (r *Runner) DeletePacked(c *engine.Call, shares []keypack.List) {
	var deleted int64
	var err error
	applied, mark := false, c.Out.Mark()
	for i := 0; i < len(shares) && err == nil; i++ {
		blocks := shares[i].Take()
		if len(blocks) == 0 {
			continue
		}
		err = r.deletePacked(c, blocks)
		switch reply, _ := c.Out.Since(mark); {
		case err != nil:
		case request.IsErrorReply(reply):
			err = protocol.Error(bytes.TrimSpace(reply[1:]))
		default:
			deleted, applied = deleted+deletedKeys(reply), true
		}
		c.Out.Truncate(mark)
		r.caller.claim.Finish()
	}
	switch {
	case err == nil:
		c.Out.Int(deleted)
	case applied && protocol.Error(err.Error()).Code() != host.ErrUnknownOutcome.Code():
		c.Out.Error(host.ErrPartialWrite(protocol.Error(err.Error())))
	default:
		c.Out.Error(err)
	}
}

// deletePacked runs the command of c on the keys in blocks, as one transaction. It replies unless it returns an error.
func (r *Runner) deletePacked(c *engine.Call, blocks [][]byte) error {
	args, name, layout := c.Args, c.Args[0], r.srv.o.Keyspace.Layout().In(c.DB.Index())
	defer func() { c.Args = args }()
	var keys [][]byte
	var reader keypack.Reader
	declared := make([]bool, layout.End())
	for _, block := range blocks { // one key declares each partition
		call, ok := reader.Command(name, block)
		if !ok {
			return errRemoteCall
		}
		if p := layout.Of(call[1]); !declared[p] {
			declared[p], keys = true, append(keys, bytes.Clone(call[1]))
		}
	}
	var b engine.Batch
	var deleted int64
	calls, failures := []request.Call{{Cmd: c.Cmd, Args: append([][]byte{name}, blocks...)}}, c.Out.Errors()
	r.submit(c, &b, work{calls: calls, describe: func(b *engine.Batch) {
		b.Command, b.Keys = c.Cmd, keys
		b.All, b.HasWrites, b.MayRunLong, b.Undeclared = true, true, true, !layout.Single()
		b.Encode = func() []byte { return r.pack(b, calls, remoteDeletion) }
		b.Body = func(t *engine.Tx) {
			c.Now = b.Now
			deleted = deleteBlocks(t, c, name, blocks)
		}
	}})
	if c.Out.Excuse(failures); b.Err == nil && !b.Elsewhere {
		r.srv.o.Changes.Add(deleted)
	}
	return b.Err
}

// deleteBlocks expands and deletes one block at a time, and returns the number of deleted keys.
func deleteBlocks(t *engine.Tx, c *engine.Call, name []byte, blocks [][]byte) (deleted int64) {
	c.Budget.BeginTransaction(t.Attempt())
	for _, block := range blocks {
		mark := c.Out.Mark()
		c.Args, _ = new(keypack.Reader).Command(name, block) // events may keep the keys
		t.Run(c)
		reply, _ := c.Out.Since(mark)
		if t.Attempt().Unwound() || request.IsErrorReply(reply) { // only the log can fail the call, and it then rolls back
			return deleted
		}
		deleted += deletedKeys(reply)
		c.Out.Truncate(mark)
	}
	c.Out.Int(deleted)
	return deleted
}

// deletedKeys decodes the reply of a successful deletion.
func deletedKeys(reply []byte) int64 {
	n, _ := protocol.ParseInt(bytes.Trim(reply, ":\r\n"))
	return n
}
