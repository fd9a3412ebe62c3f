package engine

import (
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
)

// An Observer sees each change of a partitioned keyspace when it is made, committed or not. Unlike a
// Journal, it gets the calls of a batch one by one, in order with the keys that expire between them.
// It is called with stripes locked, so it must not wait. The change is a journal record with one entry,
// and must not be kept. Changes to prefix rules are omitted, because they are configuration. A nil change
// stands for one that is too large to report.
type Observer func(partition int, change []byte)

// Observe replaces the observer; nil removes it. Calls that have already begun are not affected.
// The caller must serialize it with other calls of Observe, AddJournal and RemoveJournal.
func (e *Engine) Observe(o Observer) { e.setJournals(e.journalList(), o) }

func (e *Engine) observer() Observer {
	if j := e.journals.Load(); j != nil {
		return j.observer
	}
	return nil
}

// observeCall passes a call's entry to the observer. j may be nil. The result of a mirror's command
// depends on marks that only this cluster has, so the observer gets the result instead.
func (j *journals) observeCall(c *Call, e protocol.Entry) {
	if j == nil || j.observer == nil || c.Cmd.Is(command.Agreed) {
		return
	}
	if change := c.MirroredChange(); change != nil {
		e.Commands = [][][]byte{change}
	}
	if c.Cmd.Observed != nil {
		change, ok := c.Cmd.Observed(&c.Call)
		if !ok {
			j.observer(c.DB.Partition(), nil)
		}
		if change == nil {
			return
		}
		e.Commands = [][][]byte{change}
	}
	j.observe(c.DB.Partition(), &e)
}

// observe passes a change to the observer. A negative partition stands for none.
func (j *journals) observe(partition int, e *protocol.Entry) {
	if j.observer != nil && partition >= 0 {
		j.encode(e, func(record []byte) { j.observer(partition, record) })
	}
}

// partitionOf returns the partition of a key, or -1 on a standalone node.
func (e *Engine) partitionOf(db int, key []byte) int {
	if !e.ks.Layout().Partitioned() {
		return -1
	}
	return e.ks.Layout().In(db).Of(key)
}
