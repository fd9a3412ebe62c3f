package rdb

import (
	"encoding/binary"
	"fmt"

	"github.com/cachedserver/cached/server/store"
	"github.com/cachedserver/cached/server/value"
)

// A Bloom filter is written as a value of a module of our own: Redis's has the same commands, and
// filters of another form, which it tells nobody.
//
//	5 head and layers | 5 number of a block (u32), block | 5 ... | 0
//
// The ID is "cached-BF", version 1: who lacks it names it.
const idBloom = 0x71a72179df811401

// bloom hands over the parts of a filter, the head first.
func (v *values) bloom() {
	v.length()
	v.begin(0)
	for v.err == nil {
		switch v.length() {
		case partEnd:
			return
		case partText:
			if v.a = v.string(v.a[:0]); v.err == nil {
				v.give(v.sink.Element(v.a))
			}
		default:
			v.fail(ErrFormat)
		}
	}
}

// bloom appends the next parts of a filter, of about n bytes.
func (w *walk) bloom(a *Appender, n int) {
	b := value.OpenBloom(w.it)
	end, done := len(a.Buf)+n, true
	b.Parts(uint32(w.at), func(number uint32, part []byte) bool {
		if len(a.Buf) >= end {
			done = false
			return false
		}
		a.length(partText)
		if number == 0 {
			a.string(part)
		} else {
			a.block(number, part)
		}
		w.at = int(number) + 1
		return true
	})
	if done {
		a.length(partEnd)
		w.left = 0
	}
}

// block appends a block behind its number, as one string.
func (a *Appender) block(number uint32, block []byte) {
	part := make([]byte, 0, 4+len(block))
	part = binary.LittleEndian.AppendUint32(part, number)
	a.string(append(part, block...))
}

// bloom takes over a part of a filter.
func (l *Loader) bloom(part []byte) error {
	var err error
	if l.item == nil {
		if !value.ValidBloom(part) {
			return fmt.Errorf("%w (%w)", ErrFormat, value.ErrBloomFormat)
		}
		l.item = l.DB.Create(l.Key, store.Bloom, store.BloomBits, value.EmptyBloom)
		l.filter, err = value.LoadBloom(l.item, part)
	} else if len(part) < 4 {
		err = value.ErrBloomFormat
	} else {
		err = l.filter.SetBlock(binary.LittleEndian.Uint32(part), part[4:])
	}
	if err != nil {
		return fmt.Errorf("%w (%w)", ErrFormat, err)
	}
	return nil
}
