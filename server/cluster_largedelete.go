package server

import (
	"bytes"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/keypack"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/shard/host"
)

// Applications clear a cache with KEYS and one DEL. A full cluster would evict other keys for each copy of that request.
// It therefore spools the request and compresses its keys. A transaction expands and deletes them one block at a time, and
// logs them compressed (engine/deletions.go). Like any DEL, it is atomic in each partition, or as a whole if its keys are strict.

// deleteRoute lists the copies of an ordinary deletion.
const deleteRoute = reserve.Appended | reserve.Detached | reserve.Sent | reserve.Logged

// packsDeletion reports whether a request of the given size is a deletion whose keys should be compressed.
func (s *session) packsDeletion(cmd *command.Command, size int64) bool {
	srv := s.srv
	return cmd != nil && cmd.DeletesKeys() && srv.mode.hasCluster() && srv.ks.Evicts() &&
		!s.inMulti() && !s.oneSlot() && !srv.monitors.Active() && srv.member.Supports(meta.FeatureRelease9) &&
		deleteRoute.Copies()*size > max(-srv.ks.Over(), 0)+reserve.PlainDeletion.Of(srv.ks.MaxMemory())
}

// spooledDeletion returns the spool of the deletion that the session's worker runs, or nil.
func (s *session) spooledDeletion() *request.Spool {
	if p := s.wait.call.Load(); p != nil {
		if w, ok := p.work.(*workerCall); ok && w.long != nil {
			return w.long.deletion
		}
	}
	return nil
}

// runDeletion runs a spooled deletion, of which c has only the first arguments.
func (s clusterSession) runDeletion(c *engine.Call, sp *request.Spool) {
	shares, err := s.packKeys(c, sp)
	var deleted int64
	applied, mark := false, c.Out.Mark()
	for i := 0; i < len(shares) && err == nil; i++ {
		blocks := shares[i].Take()
		if len(blocks) == 0 {
			continue
		}
		err = s.deletePacked(c, blocks)
		switch reply, _ := c.Out.Since(mark); {
		case err != nil:
		case request.IsErrorReply(reply):
			err = protocol.Error(bytes.TrimSpace(reply[1:]))
		default:
			deleted, applied = deleted+deletedKeys(reply), true
		}
		c.Out.Truncate(mark)
		s.reservation.Release()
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

// packKeys checks the permissions for all keys of a spooled deletion, and returns one list for each transaction.
func (s clusterSession) packKeys(c *engine.Call, sp *request.Spool) ([]keypack.List, error) {
	layout := s.cluster.shards.Layout()
	shares := keypack.NewLists(layout.Count())
	var refusal error
	whole := s.strict.all
	err := sp.EachPiece(func(args [][]byte) bool {
		if s.limited() && !s.may(c.Cmd, args) {
			refusal = s.forbid(c.Cmd, args, c.Now)
			return false
		}
		whole = whole || s.hasStrictKey(c.Cmd, args)
		for _, key := range args[1:] {
			shares[layout.Of(key)].Add(key)
		}
		return true
	})
	if err != nil {
		return nil, err
	}
	if whole {
		shares = []keypack.List{keypack.Join(shares)}
	}
	return shares, refusal
}

// deletePacked runs the command of c on the keys in blocks, as one transaction. It replies unless it returns an error.
func (s clusterSession) deletePacked(c *engine.Call, blocks [][]byte) error {
	args, name, layout := c.Args, c.Args[0], s.cluster.shards.Layout()
	defer func() { c.Args = args }()
	b := engine.Batch{DB: c.DB, Now: c.Now, Out: c.Out, Command: c.Cmd, All: true, HasWrites: true, MayRunLong: true}
	var reader keypack.Reader
	declared := make([]bool, layout.Count())
	for _, block := range blocks { // one key declares each partition
		call, ok := reader.Command(name, block)
		if !ok {
			return errRemoteCall
		}
		if p := layout.Of(call[1]); !declared[p] {
			declared[p], b.Keys = true, append(b.Keys, bytes.Clone(call[1]))
		}
	}
	b.Undeclared = !layout.Single()
	b.Encode = func() []byte {
		return s.pack(&b, []request.Call{{Cmd: c.Cmd, Args: append([][]byte{name}, blocks...)}}, remoteDeletion)
	}
	s.identify(&b)
	b.Attempt = s.newAttempt(c)
	var deleted int64
	b.Body = func(t *engine.Tx) {
		c.Now, deleted = b.Now, 0
		c.Budget.BeginTransaction(t.Attempt())
		for _, block := range blocks {
			mark := c.Out.Mark()
			c.Args, _ = new(keypack.Reader).Command(name, block) // events may keep the keys
			t.Run(c)
			reply, _ := c.Out.Since(mark)
			if t.Attempt().Unwound() || request.IsErrorReply(reply) { // only the log can fail the call, and it then rolls back
				return
			}
			deleted += deletedKeys(reply)
			c.Out.Truncate(mark)
		}
		c.Out.Int(deleted)
	}
	failures := c.Out.Errors()
	s.srv.log.Transact(&b)
	if c.Out.Excuse(failures); b.Err == nil && !b.Elsewhere {
		s.srv.borrowed.Add(deleted)
	}
	return b.Err
}

// deletedKeys decodes the reply of a successful deletion.
func deletedKeys(reply []byte) int64 {
	n, _ := protocol.ParseInt(bytes.Trim(reply, ":\r\n"))
	return n
}
