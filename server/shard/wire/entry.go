package wire

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
)

// Entry is a record in a partition's Raft log:
//
//	version u8 | kind u8 | proposer u64 | proposal | epoch | now u64 | seed u64 | max string | sparse HLL | body
//
// The body depends on the kind:
//
//	batches   batch*
//	effects   answers (see Answers), (length, protocol.Entry or packed deletions)*; see engine.EffectReader
//	tick      empty
//	digest    (length, node) | number u64
//	prepare   transaction | term | answers and effects as above
//	decide    transaction | partitions (count, number*) | answers and effects as above
//	finish    transaction | outcome u8
//	mirrors   see package marks
//	retime    shift in ms (signed varint)
//	import    attempt | (length, rules) | ledger number | keys; see fsm/movedkeys.go
//	settle    attempt | (length, rules) | (database, the last attempt that changed its kind)*
//	guards    term | version of the rules | (owner, serial, ticket, database, changed, (length, key))*
type Entry struct {
	Version    uint8 // selects the semantics of the commands; at most protocol.LatestEntryVersion
	Kind       uint8
	Proposer   uint64 // incarnation of the proposing node
	ProposalID uint64 // number of the entry on that node
	Epoch      uint64 // of the partition
	Now        int64  // ms
	Seed       uint64 // random seed of the first command; the later seeds derive from it
	Limits     Limits
	Body       []byte

	Raw         []byte // the encoding that ReadEntry decoded
	Index, Term uint64 // position in the log; not encoded
}

// Limits holds the leader's settings that affect the results of commands.
type Limits struct{ MaxString, SparseHLL uint64 }

// The kinds of entries.
const (
	KindBatches uint8 = iota + 1 // every replica runs the commands
	KindEffects                  // the leader has run the commands, and the others replay its changes
	KindTick                     // advances the partition's time, so that keys can expire
	KindDigest                   // every replica sends a checksum of its content to a node
	KindPrepare                  // stores a transaction's effects until it is finished
	KindDecide                   // commits a transaction in its home partition
	KindFinish                   // applies or discards the prepared effects
	KindMirrors                  // changes the mirrored prefixes, or records a mirror's progress
	KindRetime                   // sets the partition's time, which may decrease, and shifts all deadlines
	KindImport                   // stores keys that a pending move takes from another partition
	KindSettle                   // ends a move, and deletes the keys that belong to another partition
	KindGuards                   // passes the guards of WATCH to the next leader, and changes no data
)

// The outcomes in a finish entry.
const (
	OutcomeAborted byte = iota
	OutcomeCommitted
	OutcomeLost // the home has restarted empty, so the transaction's keys are evicted; since meta.FeatureRelease13
)

// ErrMalformed is returned for an entry that cannot be decoded.
var ErrMalformed = errors.New("a Raft log entry is truncated or has an invalid length")

// AppendHead appends the encoding of everything but the body.
func (e *Entry) AppendHead(dst []byte) []byte {
	dst = append(dst, e.Version, e.Kind)
	dst = binary.LittleEndian.AppendUint64(dst, e.Proposer)
	dst = binary.AppendUvarint(dst, e.ProposalID)
	dst = binary.AppendUvarint(dst, e.Epoch)
	dst = binary.LittleEndian.AppendUint64(dst, uint64(e.Now))
	dst = binary.LittleEndian.AppendUint64(dst, e.Seed)
	dst = binary.AppendUvarint(dst, e.Limits.MaxString)
	return binary.AppendUvarint(dst, e.Limits.SparseHLL)
}

// ReadEntry decodes the head of an entry. It does not check the body.
func ReadEntry(b []byte) (e Entry, err error) {
	d := pack.Reader{Rest: b}
	if e.Version = d.Byte(); e.Version == 0 || e.Version > protocol.LatestEntryVersion {
		return e, fmt.Errorf("a Raft log entry has format version %d, but this release supports only versions 1 to %d", e.Version, protocol.LatestEntryVersion)
	}
	e.Kind = d.Byte()
	e.Proposer = d.U64()
	e.ProposalID = d.Uvarint()
	e.Epoch = d.Uvarint()
	e.Now = int64(d.U64())
	e.Seed = d.U64()
	e.Limits = Limits{d.Uvarint(), d.Uvarint()}
	e.Body, e.Raw = d.Rest, b
	if d.Bad {
		return e, ErrMalformed
	}
	return e, nil
}

// MustReadEntry decodes an entry that is known to be valid.
func MustReadEntry(raw []byte) Entry {
	e, err := ReadEntry(raw)
	if err != nil {
		panic(fmt.Errorf("internal error: %w", err))
	}
	return e
}

// Tx reads the start of a prepare, decide or finish entry: the transaction, and the term in which it locked the partition.
func (e *Entry) Tx() (id TxID, term uint64, rest pack.Reader) {
	rest.Rest = e.Body
	id = ReadTxID(&rest)
	if term = id.Term; e.Kind == KindPrepare {
		term = rest.Uvarint()
	}
	return id, term, rest
}

// Answers returns a reader at the answers of an entry that has effects.
func (e *Entry) Answers() pack.Reader {
	if e.Kind == KindEffects {
		return pack.Reader{Rest: e.Body}
	}
	_, _, d := e.Tx()
	if e.Kind == KindDecide {
		for n := d.Uvarint(); n > 0 && !d.Bad; n-- {
			d.Uvarint()
		}
	}
	return d
}

// IsVoid reports whether an entry must be ignored, because its transaction locked the partition in another
// term than the one in which the entry was logged.
func (e *Entry) IsVoid() bool {
	if e.Kind != KindPrepare && e.Kind != KindDecide {
		return false
	}
	_, term, _ := e.Tx()
	return term != e.Term
}

// SeedStep separates the seeds of an entry's commands, and is part of the log format. It equals the step of
// command.Rand, so each command's sequence is that of the previous command without its first number.
const SeedStep = 0x9e3779b97f4a7c15

// LargeWrite is the size from which the transient copies of a single write matter for the memory limit.
const LargeWrite = 2 << 20
