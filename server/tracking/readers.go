package tracking

// readers is the set of clients that have read a key. Most keys have one, which needs no allocation.
type readers struct {
	first  uint64
	others map[uint64]struct{}
}

// The approximate memory of the table, in bytes.
const (
	keyCost    = 96  // of a key with one reader, besides its name
	othersCost = 112 // of the map for further readers
	readerCost = 24  // of each further reader
)

// add reports whether the client is a new reader.
func (r *readers) add(client uint64) bool {
	if _, known := r.others[client]; known || client == r.first {
		return false
	}
	if r.others == nil {
		r.others = make(map[uint64]struct{})
	}
	r.others[client] = struct{}{}
	return true
}

func (r readers) len() int64 { return 1 + int64(len(r.others)) }

// all yields the clients in any order.
func (r readers) all(yield func(client uint64) bool) {
	if !yield(r.first) {
		return
	}
	for client := range r.others { // order: any
		if !yield(client) {
			return
		}
	}
}

// cost returns the memory of the entry for a key of the given length.
func (r readers) cost(keyLen int) int64 {
	n := int64(keyLen) + keyCost
	if r.others != nil {
		n += othersCost + int64(len(r.others))*readerCost
	}
	return n
}
