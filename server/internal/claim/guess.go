package claim

import (
	"slices"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/reserve"
	"github.com/cachedserver/cached/server/store"
)

// A request that cannot be deferred once it has started takes its reply turn in advance, for a guessed size.

// mostGuessed is the number of a transaction's commands from which its reply is extrapolated.
const mostGuessed = 256

// Guesses reports whether a request that cannot be deferred must call GuessReply. behind means that earlier commands
// of the pipeline are in flight. A cluster starts many requests before the first one replies, so it guesses even if no
// lane is full.
func (c *Claim) Guesses(cmd *command.Command, behind bool) bool {
	crowded := c.node.clustered() || c.pool().RepliesFull() && cmd.Quick == nil // a lease shares its value
	return crowded && c.node.Keyspace.MaxMemory() > 0 && (behind || c.turn.Load() == nil)
}

// GuessReply takes a turn for calls whose reply is likely to be large. It reads the keyspace through view.
func (c *Claim) GuessReply(view *command.Call, calls []request.Call, behind bool) Wait {
	size := c.guessCalls(view, calls)
	switch {
	case size <= reserve.ShortReply || size <= c.pool().ReplyAllowance():
		c.bypassed.Store(c.pool().RepliesFull())
		return Wait{}
	case behind:
		return Wait{For: Earlier}
	}

	c.guess = size
	if c.tryTurn(size) {
		return Wait{}
	}
	return Wait{ReplyTurn, c.requestTurn(size, func(bool) { c.conn.Wake() })}
}

// Postpone is GuessReply for a standalone script, which may have waited for its stripes behind many others. Its keys
// must be locked. If it returns true, the script is deferred and must not start.
func (w *Worker) Postpone(db *store.DB, keys [][]byte, declared bool) bool {
	if !w.needsTurn() {
		return false
	}

	size := max(w.guessScript(db, keys, declared), w.pool().UnforeseenReply())
	if size > w.pool().ReplyAllowance() {
		w.deferred, w.guess = size, size
	}
	w.bypassed.Store(!w.Deferred())
	return w.Deferred()
}

// guessCalls guesses the size of all replies together.
func (c *Claim) guessCalls(view *command.Call, calls []request.Call) int64 {
	var sum, least int64
	inspected := calls[:min(len(calls), mostGuessed)]
	for _, q := range inspected {
		script := request.RunsScript(q.Cmd)
		if !script && !q.Cmd.ReturnsData(q.Args) {
			continue
		}

		size, known := c.guessCall(view, q, reserve.ShortReply/int64(2*len(calls)))
		sum += size
		if !known {
			least = max(least, c.guessUnknown())
		}
		if script || len(calls) > 1 { // it may read its own writes
			least = max(least, c.pool().UnforeseenReply())
		}
	}
	return max(sum*int64(len(calls))/int64(max(len(inspected), 1)), least)
}

// guessCall guesses one reply from this node's data. known is false if the node cannot read that data.
func (c *Claim) guessCall(view *command.Call, q request.Call, negligible int64) (size int64, known bool) {
	n, db, keys, script := c.node, view.DB, q.Cmd.KeysOf(q.Args, nil), request.RunsScript(q.Cmd)
	declared := script && c.session.DeclaresKeys(q)

	// It does not wait for a stripe, because a script may hold that for long.
	elsewhere := n.clustered() && slices.ContainsFunc(keys, func(key []byte) bool { return !n.Cluster.Stores(db.Index(), key) })
	if elsewhere || !db.TryLockKeys(keys) {
		return 0, false
	}
	defer db.Unlock()

	if script {
		db.Begin(view.Now, false)
		return c.guessScript(db, keys, declared), true
	}
	return view.ReplySize(q.Cmd, q.Args, keys, negligible), true
}

// guessScript guesses the reply of a script whose keys are locked. Only a standalone node stops after a wrong guess,
// because it checks for an unforeseen reply before each script instead.
func (c *Claim) guessScript(db *store.DB, keys [][]byte, declared bool) int64 {
	return scriptReply(command.StoredSize(db, keys), c.guessUnknown(), declared, c.guessedWrong && !c.node.clustered())
}

// guessUnknown guesses a reply from the recent replies of this client and of others.
func (c *Claim) guessUnknown() int64 {
	return max(unknownReply, c.expected.Load(), c.pool().LatestReply())
}
