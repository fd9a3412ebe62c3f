package batch

import (
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/server/broadcast"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/request"
)

// Runner runs the batches of one connection. Like its Caller, it is used by one goroutine at a time, except where
// a method says otherwise.
type Runner struct {
	srv     *Service
	caller  *Caller
	session Session

	tx         atomic.Pointer[Transaction] // what WATCH and MULTI began
	execTx     *engine.Tx                  // the EXEC that is running
	scriptsEnd time.Duration               // the deadline of its scripts; 0 until the first one starts
	undeclared *undeclaredReads            // nil unless the current command runs tracked scripts in a cluster
	execLen    atomic.Int32                // 1 + how many commands the running EXEC has; 0: none runs
}

// Init prepares the Runner of a connection.
func (r *Runner) Init(srv *Service, caller *Caller, session Session) {
	r.srv, r.caller, r.session = srv, caller, session
}

// InExec reports whether the current command is part of a running transaction.
func (r *Runner) InExec() bool { return r.execTx != nil }

// CheckOneSlot returns the cluster port's refusal of a command that may use other slots than those of its keys, or nil.
// Nothing else refuses such a command while all slots are in one partition.
func (r *Runner) CheckOneSlot(cmd *command.Command, args [][]byte) error {
	if !r.caller.onClusterPort || cmd.Apart == nil {
		return nil
	}
	return cmd.ApartUnder(r.srv.o.Keyspace.Layout().In(r.caller.DB()).Rules(), args)
}

// restoreDB selects the database in which a transaction or script began.
func (r *Runner) restoreDB(c *engine.Call, db int32) {
	if r.caller.db.Load() != db {
		r.caller.db.Store(db)
		c.DB.Select(int(db))
	}
}

// tracks tells whether the keys that a command reads are to be noted.
func (r *Runner) tracks(cmd *command.Command) bool {
	return request.Cacheable(cmd) && r.session.Tracker().Notes()
}

// NoteReads notes what a client that caches is about to read, perhaps elsewhere. What it
// is told of these keys is held back: EXEC is on a worker. The result belongs in Notifier.Check.
func (r *Runner) NoteReads(queue ...request.Call) (list []broadcast.Noted) {
	tracker := r.session.Tracker()
	if tracker == nil {
		return nil
	}
	caches := tracker.Notes()
	for _, q := range queue {
		caches = caches || q.Cmd.FullName() == "client|caching" // if EXEC is forwarded, this runs after the reads
		if caches && (request.Cacheable(q.Cmd) || q.Cmd.Group == "scripting") {
			list = r.srv.o.Notifier.Note(list, r.caller.conn.ID(), r.caller.DB(), q.Cmd, q.Args)
			r.watchUndeclared(q)
		}
	}
	return list
}

// CallsOf returns the queue if cmd is an EXEC. Otherwise it returns the command itself, in room, so that it allocates nothing.
func (r *Runner) CallsOf(room *[1]request.Call, cmd *command.Command, args [][]byte) []request.Call {
	if cmd == r.srv.exec.Cmd && r.InMulti() {
		return r.Transaction().Calls()
	}
	room[0] = request.Call{Cmd: cmd, Args: args}
	return room[:]
}
