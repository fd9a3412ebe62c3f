package shard

import (
	"encoding/binary"

	"github.com/cachedserver/cached/protocol/pack"
)

// txID names a transaction over several partitions.
type txID struct {
	home int    // the partition that decides it: the lowest one
	term uint64 // of the home's leader, who coordinates it
	n    uint64 // its number there, which no other node gives: terms begin anew when a partition is recreated
}

// homelessTxID returns an ID for a read-only transaction that this node coordinates. It has no
// outcome to log, so it needs no home. No leader has its term, which is 0.
func (l *Log) homelessTxID() txID { return txID{n: l.origin + l.long.Add(1)} }

func (id txID) hasHome() bool { return id.term != 0 }

func (id txID) append(b []byte) []byte {
	b = binary.AppendUvarint(b, uint64(id.home))
	b = binary.AppendUvarint(b, id.term)
	return binary.AppendUvarint(b, id.n)
}

func readTxID(d *pack.Reader) txID {
	return txID{home: int(d.Uvarint() & (1<<31 - 1)), term: d.Uvarint(), n: d.Uvarint()}
}
