package shard

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
)

// entry is what a partition's group replicates:
//
//	version u8 | kind u8 | proposer u64 | run | epoch | now u64 | seed u64 | longest string | sparse HLL | body
//
//	batches   batch*                     each replica runs the commands
//	effects   answers, (origin u64 | seq | answer)*, (length, protocol.Entry)*
//	                                     the leader has run them; others replay what they changed
//	tick      nothing: time passes, and what has expired by now may go
//	digest    (length, node) number u64
//	                                     each replica tells the node what its content sums up to
//	mirrors   what is mirrored, or how far a mirror has come: marks.go
//
// and of transactions over several partitions (prepared.go):
//
//	prepare   transaction, term, answers and effects as above
//	                                     they are kept until it is finished
//	decide    transaction, partitions (how many, number*), answers and effects as above
//	                                     it is committed
//	finish    transaction, committed u8  what was prepared counts, or is dropped
type entry struct {
	version    uint8 // protocol.LatestEntryVersion: of the commands' meaning
	kind       uint8
	proposer   uint64 // incarnation of the node
	proposalID uint64 // number of the entry there
	epoch      uint64 // of the partition
	now        int64  // ms
	seed       uint64 // of the first command; each that follows has the next
	limits     limits
	body       []byte

	raw         []byte // the encoding that readEntry decoded
	index, term uint64 // in the log; not encoded
}

// limits of the leader's configuration on which outcomes depend.
type limits struct{ longest, sparse uint64 }

const (
	kindBatches uint8 = iota + 1
	kindEffects
	kindTick
	kindDigest
	kindPrepare
	kindDecide
	kindFinish
	kindMirrors
)

// seedStep is between the seeds of an entry's commands.
const seedStep = 0x9e3779b97f4a7c15

// seedJump is between the seeds of entries.
const seedJump = 0xd1342543de82ef95

// appendHead encodes all but the body.
func (e *entry) appendHead(dst []byte) []byte {
	dst = append(dst, e.version, e.kind)
	dst = binary.LittleEndian.AppendUint64(dst, e.proposer)
	dst = binary.AppendUvarint(dst, e.proposalID)
	dst = binary.AppendUvarint(dst, e.epoch)
	dst = binary.LittleEndian.AppendUint64(dst, uint64(e.now))
	dst = binary.LittleEndian.AppendUint64(dst, e.seed)
	dst = binary.AppendUvarint(dst, e.limits.longest)
	return binary.AppendUvarint(dst, e.limits.sparse)
}

var errMalformed = errors.New("shard: a Raft log entry is truncated or has an invalid length")

// readEntry decodes an entry, whose body stays where it is.
func readEntry(b []byte) (e entry, err error) {
	d := pack.Reader{Rest: b}
	if e.version = d.Byte(); e.version == 0 || e.version > protocol.LatestEntryVersion {
		return e, fmt.Errorf("shard: a Raft log entry has format version %d, but this release supports versions 1 to %d", e.version, protocol.LatestEntryVersion)
	}
	e.kind = d.Byte()
	e.proposer = d.U64()
	e.proposalID = d.Uvarint()
	e.epoch = d.Uvarint()
	e.now = int64(d.U64())
	e.seed = d.U64()
	e.limits = limits{d.Uvarint(), d.Uvarint()}
	e.body, e.raw = d.Rest, b
	if d.Bad {
		return e, errMalformed
	}
	return e, nil
}
