package txn

import (
	"errors"
	"sync"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/shard/host"
)

// A transaction's pub/sub messages are sent after it has committed. A subscriber may react by reading a
// key that the transaction has changed, and a follower could not know of the change any earlier.

// messageOrder keeps the messages of transactions that share a partition in the order of their runs.
type messageOrder struct {
	mu   sync.Mutex
	last map[int]chan struct{} // by partition; heldMessages.done of the latest run that published
}

// heldMessages is what one run of a transaction has published.
type heldMessages struct {
	send    []func(certain bool)
	earlier []chan struct{}
	done    chan struct{}
}

// holdMessages takes the messages of a body that has just run, while its partitions are still locked.
func (x *attempt) holdMessages() {
	if len(x.Batch.Committed) == 0 {
		return
	}
	held := &heldMessages{send: x.Batch.Committed, done: make(chan struct{})}
	x.messages, x.Batch.Committed = held, nil
	partitions := []int{x.home}
	if x.co != nil {
		partitions = x.co.partitions()
	}
	o := &x.manager.messageOrder
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, p := range partitions {
		if earlier := o.last[p]; earlier != nil && earlier != held.done {
			held.earlier = append(held.earlier, earlier)
		}
		o.last[p] = held.done
	}
}

// aborted reports whether err proves that the run has not committed.
func (x *attempt) aborted(err error) bool {
	if reply, ok := errors.AsType[protocol.Error](err); ok {
		return reply != host.ErrUnknownOutcome
	}
	return err != nil && (errors.Is(err, host.ErrNotLogged) || x.Batch.OverBudget != nil || x.co != nil && x.co.failed())
}

// releaseMessages ends a run that returned err. It sends the messages only if the run is known to have
// committed, so they are sent at most once. If it may have committed, their subscribers learn of a possible gap.
func (x *attempt) releaseMessages(err error, restarts bool) {
	held, t := x.messages, x.Batch
	if held == nil {
		return
	}
	defer close(held.done)
	for _, earlier := range held.earlier {
		<-earlier
	}
	if restarts || x.aborted(err) || t.Err != nil || t.TooLong > 0 {
		return
	}
	for _, send := range held.send {
		send(err == nil)
	}
}
