package shard

import (
	"slices"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/shard/wire"
)

// A blocking pop whose key has elements, as in a queue with a backlog, will hardly have to wait. So it is proposed as
// any write, and every replica runs it without waiting. If entries before it have taken the last element it changes
// nothing, and no replica keeps an answer; the leader then runs it ahead, as one that may wait.

// findsElement tells whether a batch is a blocking pop, and a key that it takes from is there now.
func (pt *partition) findsElement(b *batch) bool {
	l := pt.log
	if b.Count != 1 || l.cluster.Feature() < meta.FeatureRelease5 {
		return false
	}
	r := l.readers.Get().(*reader)
	defer l.readers.Put(r)
	r.args = wire.ReadArgs(&pack.Reader{Rest: b.Body}, r.args)
	cmd, err := l.o.Table.Resolve(r.args)
	if err != nil || !isPop(cmd) {
		return false
	}
	keys := cmd.KeysOf(r.args, nil)
	if len(cmd.Keys) > 1 { // the other is where the element goes
		keys = keys[:min(1, len(keys))]
	}
	pt.prepare(r, b)
	db := r.call.DB
	db.Begin(r.call.Now, true)
	return slices.ContainsFunc(keys, func(key []byte) bool {
		db.LockKey(key)
		defer db.Unlock()
		_, there := db.Peek(key)
		return there
	})
}

// isPop tells whether a blocking command changes something only when it takes an element.
func isPop(cmd *command.Command) bool {
	return cmd.Is(command.Write) && cmd.Quick == nil && len(cmd.Keys) > 0 && cmd.Keys[0].Flags&command.Delete != 0
}

// answerBatches tells the batches of a proposal that was applied. A pop that has found nothing is queued again.
func (pt *partition) answerBatches(pr *proposal) {
	for _, b := range pr.batches {
		if b.optimistic && !pr.effects && pr.void == nil && len(b.answer) == 0 {
			b.optimistic = false
			pt.push(b, true)
			continue
		}
		b.done(b, pr.void)
	}
}
