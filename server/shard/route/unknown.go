package route

import (
	"bytes"
	"slices"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/wire"
)

// A read never has an unknown outcome, even if it travels in a batch of writes.

// hasUnknownOutcome reports whether the leader could not find the reply of an earlier attempt.
func hasUnknownOutcome(b *batch) bool {
	d := pack.Reader{Rest: b.Result()}
	return bytes.HasPrefix(d.Bytes(), host.UnknownOutcomePrefix)
}

// excuseReads replaces the unknown outcomes of the reads in a plain batch with err. They cannot run again, because
// they would see the later writes of their pipeline.
func (rt *Router) excuseReads(b *batch, err protocol.Error) {
	if !b.maybeLogged || b.tx != nil || !bytes.Contains(b.Answer, host.UnknownOutcomePrefix) {
		return
	}
	var answer []byte
	replies := pack.Reader{Rest: b.Answer}
	for args := range b.Commands() {
		reply := replies.Bytes()
		if bytes.HasPrefix(reply, host.UnknownOutcomePrefix) && rt.isRead(args) {
			reply = wire.ErrorReply(err)
		}
		answer = pack.AppendBytes(answer, reply)
	}
	b.SetAnswer(answer)
}

// onlyReads reports whether a transaction is known to consist of reads.
func (rt *Router) onlyReads(t *transaction) bool {
	if t.Command != nil {
		return t.Command.Is(command.Read)
	}
	return len(t.Queue) > 0 && !slices.ContainsFunc(t.Queue, func(args [][]byte) bool { return !rt.isRead(args) })
}

func (rt *Router) isRead(args [][]byte) bool {
	cmd, err := rt.host.Table.Resolve(args)
	return err == nil && cmd.Is(command.Read)
}
