package rdb

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
)

func TestFilterKeepsExactlyTheChosenDatabases(t *testing.T) {
	file := func(databases ...int) []byte {
		var b bytes.Buffer
		w := NewWriter(&b, Options{Checksum: true})
		w.Aux("redis-ver", "7.2.0")
		for _, db := range databases {
			if db%2 == 1 {
				w.Function([]byte("#!lua name=library"))
			}
			w.Aux(auxHidden, string([]byte{byte(db), 1, 'h'}))
			w.Select(db)
			w.Aux(auxLease, "belongs to the next key")
			w.key(db, typeString, []byte("string"), 1<<42)
			w.string([]byte(strings.Repeat("v", 3*flushAt)))
			w.key(db, typeSet, []byte("set"), 0)
			w.a.length(2)
			w.a.string([]byte("a"))
			w.a.string([]byte("b"))
		}
		if err := w.Close(); err != nil {
			t.Fatal(err)
		}
		return b.Bytes()
	}
	all, isEven := file(1, 2, 3, 4, 5), func(db int) bool { return db%2 == 0 }
	var got bytes.Buffer
	if err := Filter(&got, bytes.NewReader(all), isEven); err != nil || !bytes.Equal(got.Bytes(), file(2, 4)) {
		t.Errorf("got %d bytes and the error %v, want the file of databases 2 and 4", got.Len(), err)
	}

	for _, length := range []int{20, len(all) / 3, len(all) / 2, len(all) - 1} {
		if err := Filter(io.Discard, bytes.NewReader(all[:length]), isEven); !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("a file that ends after %d bytes: %v", length, err)
		}
	}
	all[len(all)-flushAt]++
	if err := Filter(io.Discard, bytes.NewReader(all), isEven); !errors.Is(err, ErrChecksum) {
		t.Errorf("a damaged file: %v", err)
	}
}
