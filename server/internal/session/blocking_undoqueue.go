package session

import (
	"sync"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/request"
)

// maxUndoBytes is the size from which a write that puts back elements takes no further one.
const maxUndoBytes = 64 << 10

// undoKey identifies a key to which elements return.
type undoKey struct {
	db  int
	key string
}

// undo has the elements of one pop.
type undo struct {
	call   [][]byte // a result of undoOf
	popped command.Popped
}

// undoQueues holds the writes that put back elements. Each key has one writer, so that its elements keep their order
// and an unavailable key delays no other.
type undoQueues struct {
	mu    sync.Mutex
	byKey map[undoKey][]undo // guarded by mu; a key is present while it has a writer
}

// add queues an undo, and reports whether the caller must start the key's writer.
func (q *undoQueues) add(key undoKey, u undo) (first bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.byKey == nil {
		q.byKey = map[undoKey][]undo{}
	}
	list, active := q.byKey[key]
	q.byKey[key] = append(list, u)
	return !active
}

// next returns the key's next write, which joins or splits the queued ones. After nil, the writer must exit.
func (q *undoQueues) next(key undoKey) (write [][]byte) {
	q.mu.Lock()
	defer q.mu.Unlock()
	list := q.byKey[key]
	if len(list) == 0 {
		delete(q.byKey, key)
		return nil
	}
	name, popped, head, width := string(list[0].call[0]), list[0].popped, 2, 1
	if name == "ZADD" {
		head, width = 3, 2 // NX, then scores and members
	}
	write = append(write, list[0].call[:head]...)
	for size := 0; len(list) > 0 && string(list[0].call[0]) == name && list[0].popped == popped; {
		undo := list[0].call
		element := undo[head : head+width]
		if size += request.Size(element); size > maxUndoBytes && len(write) > head {
			break
		}
		write = append(write, element...)
		copy(undo[width:], undo[:head]) // the command and its key overwrite the element
		if list[0].call = undo[width:]; len(list[0].call) == head {
			list[0].call, list = nil, list[1:]
		}
	}
	q.byKey[key] = list
	if popped.Since == 0 { // some nodes do not know command.PutBackName
		return write
	}
	return popped.PutBackCall(write)
}

func (q *undoQueues) empty() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.byKey) == 0
}
