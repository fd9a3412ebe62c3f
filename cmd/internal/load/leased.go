package load

import (
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/rdb"
	"github.com/cachedserver/cached/server/value"
)

// LeasedEntry stores the string of the entry that rd.Next returned as a read-through value.
func (l *Loader) LeasedEntry(key Key, rd *rdb.Reader, e *rdb.Entry, lease value.Lease) error {
	if kind, _ := e.Type.Kind(); kind != rdb.String {
		return rdb.ErrFormat
	}
	return rd.Value(stringSink{take: func(text []byte) error { return l.Leased(key, lease, text) }})
}

// Leased stores a read-through key, whose times are those of lease. Only a key with a value is
// counted. A long value is not sent in parts, because that would lose its tags.
func (l *Loader) Leased(key Key, lease value.Lease, text []byte) error {
	if !l.o.Namespaces.MoveTags(&lease) {
		return nil
	}
	l.out.Grow(len(leaseUnlessThere) + len(key.Name) + lease.Len() + len(text) + 96)
	if l.o.Missing {
		l.out.Array(5)
		l.out.BulkString("EVAL")
		l.out.BulkString(leaseUnlessThere)
		l.out.BulkInt(1)
	} else {
		l.out.Array(3)
		l.out.BulkString("LEASERESTORE")
	}
	l.out.BulkString(key.Name)
	l.out.BulkOf(LeasePayload(lease, nil), text)
	return l.add(key, nil, func(r protocol.Reply, again bool) error {
		switch refusal := refusalIn(r); {
		case refusal == "" && lease.Form != value.Filled:
			return nil
		case refusal == "" && l.o.Missing && r.Int == 0:
			return l.settle(key, errExists, again)
		default:
			return l.settle(key, refusal, again)
		}
	})
}

// LeasePayload returns the payload that LEASERESTORE takes.
func LeasePayload(lease value.Lease, text []byte) []byte {
	payload := make([]byte, lease.Len(), lease.Len()+len(text))
	lease.Put(payload)
	return append(payload, text...)
}

const leaseUnlessThere = `if redis.call('EXISTS', KEYS[1]) == 1 then return 0 end
redis.call('LEASERESTORE', KEYS[1], ARGV[1])
return 1`
