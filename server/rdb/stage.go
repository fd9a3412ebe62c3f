package rdb

import (
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/store"
)

// A partition's snapshot holds each stage (store.DB.Stage) as a series of notes:
//
//	AUX cached-stage   name, time of expiry, first u8, piece
const auxStage = "cached-stage"

// Stage writes a record that is a stage.
func (w *Writer) Stage(r *store.Record) {
	for cursor, first := 0, true; (first || cursor != 0) && w.err == nil; first = false {
		var piece []byte
		piece, cursor = r.StagePiece(cursor, stepBytes)
		text := pack.AppendUvarints(pack.AppendBytes(nil, r.Key), uint64(r.ExpireAt))
		w.Aux(auxStage, string(append(pack.AppendFlag(text, first), piece...)))
	}
}

func (r *Reader) stage(text []byte) {
	d := pack.Reader{Rest: text}
	name, expireAt, first := d.Bytes(), int64(d.Uvarint()), d.Byte() != 0
	if d.Bad {
		r.in.fail(ErrFormat)
		return
	}
	if f := r.Aside.Stage; f != nil {
		r.in.give(f(name, d.Rest, first, expireAt))
	}
}
