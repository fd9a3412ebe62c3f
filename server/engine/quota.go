package engine

import (
	"slices"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/store"
)

// This file decides which quotas of prefixes and databases a write counts against, for every write path. The log
// admits a command or a whole batch by these needs before any of it runs.

// QuotaNeed is the estimated memory that writes take from the quota of one prefix.
type QuotaNeed struct {
	Prefix string
	Bytes  int64
	key    []byte // one of the written keys
	db     int    // of that key
}

// Write is a call of a batch that may count against quotas.
type Write struct {
	DB   int
	Cmd  *command.Command
	Args [][]byte
}

// PlanQuotas sets the home of a batch, and computes its Quotas from its Writes.
func (e *Engine) PlanQuotas(b *Batch, home int) {
	b.Home, b.Quotas = home, nil
	for _, w := range b.Writes {
		b.Quotas = e.AddQuotaNeeds(b.Quotas, home, w.DB, w.Cmd, w.Args)
	}
}

// AddQuotaNeeds adds a call in database db to needs, which has one element per prefix. home is the partition
// that admits the call, or 0 on a standalone node. It takes no lock.
//
// The caller decides whether a script counts. It is assumed to write to all of its declared keys.
func (e *Engine) AddQuotaNeeds(needs []QuotaNeed, home, db int, cmd *command.Command, args [][]byte) []QuotaNeed {
	counted := make([]string, 0, 4)
	switch {
	case !e.ks.Bounded():
		return needs
	case MovesData(cmd): // only a destination under another rule grows, so workers can still drain a full queue
		counted = append(counted, e.ks.QuotaPrefix(home, db, args[cmd.Keys[0].Index]))
	case !cmd.Is(command.DenyOOM) && cmd.Group != "scripting":
		return needs
	}
	db = cmd.WrittenDB(db, args)
	cmd.EachWritten(args, func(key []byte) bool {
		prefix := e.ks.QuotaPrefix(home, db, key)
		if prefix == "" || slices.Contains(counted, prefix) {
			return true
		}
		counted = append(counted, prefix)
		switch i, bytes := indexOfPrefix(needs, prefix), NeedOf(args); {
		case i < 0:
			needs = append(needs, QuotaNeed{prefix, bytes, key, db})
		case e.ks.Group(prefix).Evicts: // each call must fit; the excess of their sum is evicted afterwards
			needs[i].Bytes = max(needs[i].Bytes, bytes)
		default:
			needs[i].Bytes += bytes
		}
		return true
	})
	return needs
}

// MovesData reports whether a command moves data from its first key to its second, like RENAME, or to another database.
func MovesData(cmd *command.Command) bool {
	return cmd.Run != nil && len(cmd.Keys) == 2 && cmd.Keys[0].Flags&command.Delete != 0 || cmd.Name == "MOVE"
}

func indexOfPrefix(needs []QuotaNeed, prefix string) int {
	return slices.IndexFunc(needs, func(n QuotaNeed) bool { return n.Prefix == prefix })
}

// checkQuotas returns an error if no eviction can make room for one of the needs.
func (e *Engine) checkQuotas(db *store.DB, needs ...QuotaNeed) error {
	for _, n := range needs {
		db.ReclaimQuota(n.db, n.key, n.Bytes)
		if e.ks.FitPrefix(n.Prefix, n.db, n.key, n.Bytes) == store.Full {
			e.ks.Refused(n.Prefix)
			return protocol.PrefixFull(n.Prefix)
		}
	}
	return nil
}

// AdmitQuotas checks a call that was unknown when the batch was admitted, such as a script's.
// A prefix that has admitted a part of the batch also admits the rest.
func (tx *Tx) AdmitQuotas(db int, cmd *command.Command, args [][]byte) error {
	for _, n := range tx.engine.AddQuotaNeeds(make([]QuotaNeed, 0, 2), tx.batch.Home, db, cmd, args) {
		if indexOfPrefix(tx.batch.Quotas, n.Prefix) >= 0 || slices.Contains(tx.admitted, n.Prefix) {
			continue
		}
		if err := tx.engine.checkQuotas(tx.batch.DB, n); err != nil {
			return err
		}
		tx.admitted = append(tx.admitted, n.Prefix)
	}
	return nil
}

// Overdraft returns the state of the first quota that a write of a script counts against and that cannot evict.
// See store.Keyspace.Overdraft.
func (tx *Tx) Overdraft(db int, cmd *command.Command, args [][]byte, settled bool) (o store.Overdraft) {
	db = cmd.WrittenDB(db, args)
	cmd.EachWritten(args, func(key []byte) bool {
		o = tx.engine.ks.Overdraft(tx.batch.Home, db, key, settled)
		return o.Prefix == ""
	})
	return o
}
