package engine

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/klauspost/compress/s2"

	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
)

// A script that clears a cache logs the name of every key, and frees nothing until it commits. Such names are similar,
// so a batch replaces the effects of consecutive deletions with one compressed record:
//
//	length | packedTag | S2 block of (length, protocol.Entry)*

const (
	packedTag = 0 // no protocol.Entry has this version
	// packStep is the size from which the effects of consecutive deletions are packed.
	packStep = 16 << 10
)

// EffectsLog is a log that accepts packed deletions.
type EffectsLog interface {
	// Rewritten reports that the records of the effects have changed from the given offset on.
	Rewritten(from int)
}

// packedDeletions is the state of a batch's packing.
type packedDeletions struct {
	from, to int   // the effects of the latest deletions, which are not packed yet
	bytes    int64 // of the packed records
}

// noteDeletion records that the effects from start on are those of a deletion.
func (tx *Tx) noteDeletion(start int) {
	p, effects := &tx.packed, *tx.ready.batch
	if start != p.to {
		p.from = start
	}
	if p.to = len(effects); p.to-p.from < packStep {
		return
	}
	plain := effects[p.from:]
	if size := s2.MaxEncodedLen(len(plain)); size > 0 {
		scratch := bufpool.Get(size)
		defer bufpool.Release(scratch)
		//lint:ignore SA1019 stored logs contain S2 blocks
		block := s2.Encode(scratch[:size], plain)
		effects = binary.AppendUvarint(effects[:p.from], uint64(1+len(block)))
		*tx.ready.batch = append(append(effects, packedTag), block...)
		p.to = len(*tx.ready.batch)
		p.bytes += int64(p.to - p.from)
		tx.batch.Log.Rewritten(p.from)
	}
	p.from = p.to
}

var errEffectsTruncated = errors.New("the effects are truncated")

// EffectReader decodes effects, and expands packed deletions.
type EffectReader struct {
	Entry protocol.Entry // valid until the next call of Next
	Err   error

	rest, expanded pack.Reader
}

// ReadEffects returns a reader of a sequence of records.
func ReadEffects(effects []byte) EffectReader { return EffectReader{rest: pack.Reader{Rest: effects}} }

// Next decodes the next entry. It returns false at the end, and after an error.
func (r *EffectReader) Next() bool {
	for r.Err == nil && (r.expanded.More() || r.rest.More()) {
		d := &r.rest
		if r.expanded.More() {
			d = &r.expanded
		}
		switch record := d.Bytes(); {
		case d.Bad:
			r.Err = errEffectsTruncated
		case d == &r.rest && len(record) > 0 && record[0] == packedTag:
			var err error
			if r.expanded.Rest, err = s2.Decode(nil, record[1:]); err != nil { // events may keep the keys of the last block
				r.Err = fmt.Errorf("cannot expand packed deletions: %w", err)
			}
		default:
			r.Err = r.Entry.Decode(record)
			return r.Err == nil
		}
	}
	return false
}
