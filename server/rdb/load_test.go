package rdb

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"testing"

	"github.com/cachedserver/cached/server/store"
)

// slowSource returns a few bytes per read, and calls wait before each.
type slowSource struct {
	r    io.Reader
	wait func()
}

func (s slowSource) Read(b []byte) (int, error) {
	s.wait()
	return s.r.Read(b[:min(len(b), 23)])
}

// loadSlowly loads a file. During each read of a value, it checks that the stripe is unlocked and the
// key is invisible, and calls meanwhile.
func loadSlowly(t *testing.T, db *store.DB, file []byte, meanwhile func()) error {
	t.Helper()
	var key []byte
	other := db.Keyspace().View()
	rd, err := NewReader(slowSource{bytes.NewReader(file), func() {
		if key == nil {
			return
		}
		if !other.TryLockKeys([][]byte{key}) {
			t.Fatalf("%s is locked during a read", key)
		}
		if _, found := other.Peek(key); found {
			t.Errorf("%s is visible before it is complete", key)
		}
		other.Unlock()
		meanwhile()
	}}, Limits{})
	l := Loader{DB: db, Packing: packing()}
	for err == nil {
		var e *Entry
		if e, err = rd.Next(); errors.Is(err, io.EOF) {
			return nil
		} else if err == nil {
			key = e.Key
			err = l.Load(rd, e)
			key = nil
		}
	}
	return err
}

func TestInterruptedLoadLeavesNothing(t *testing.T) {
	set := appendLength(nil, 1000)
	for i := range 1000 {
		set = append(set, str(fmt.Sprint("member", i))...)
	}
	whole := file(11, []byte{byte(typeSet)}, str("set"), set)
	for _, want := range []error{io.ErrUnexpectedEOF, errFlushed} {
		ks, db := world(t)
		reads := 0
		err := loadSlowly(t, db, whole[:len(whole)/2], func() {
			if reads++; reads != 100 {
				return
			}
			if ks.PartitionBytes(0) == 0 {
				t.Error("the incomplete set is not charged")
			}
			if errors.Is(want, errFlushed) {
				ks.Clear(0)
			}
		})
		if !errors.Is(err, want) || db.Len() != 0 || ks.PartitionBytes(0) != 0 {
			t.Errorf("error %v, %d keys and %d bytes; want %v and no data", err, db.Len(), ks.PartitionBytes(0), want)
		}
	}
}
