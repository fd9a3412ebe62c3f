package datadir

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"

	"github.com/cachedserver/cached/internal/test/suite"
)

// dumpMetaStore returns the contents of a metadata store as text.
func dumpMetaStore(t *testing.T, path string) string {
	t.Helper()
	s, err := OpenMetaStore(path, nil)
	if err != nil {
		t.Fatalf("the store does not open: %v", err)
	}
	defer s.Close() //nolint:errcheck // it was only read
	var b bytes.Buffer
	err = s.db.View(func(tx *bbolt.Tx) error {
		return tx.ForEach(func(name []byte, bucket *bbolt.Bucket) error {
			return bucket.ForEach(func(k, v []byte) error {
				_, err := fmt.Fprintf(&b, "%s %x=%x\n", name, k, v)
				return err
			})
		})
	})
	if err != nil {
		t.Fatal(err)
	}
	return b.String()
}

// TestAMetaStoreSurvivesAnEndInEachWrite builds the files that a power failure could leave during
// each transaction: any page may be missing or torn until the meta page is written. The store must
// open with the state from before or after the transaction.
func TestAMetaStoreSurvivesAnEndInEachWrite(t *testing.T) {
	suite.Extended(t)
	t.Parallel()
	dir := t.TempDir()
	path, left := filepath.Join(dir, "meta"), filepath.Join(dir, "left")
	s, err := OpenMetaStore(path, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close() //nolint:errcheck // nothing is asked of it any more
	read := func() []byte {
		b, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	look := func(b []byte) string {
		if err := os.WriteFile(left, b, 0o600); err != nil {
			t.Fatal(err)
		}
		return dumpMetaStore(t, left)
	}
	before, ends := read(), 0
	was := look(before)
	for i := uint64(1); i <= 12; i++ {
		switch i % 4 {
		case 0:
			err = s.DeleteRange(i-3, i-2)
		case 1:
			err = s.SetUint64([]byte("CurrentTerm"), i)
		default:
			err = s.StoreLog(&raft.Log{Index: i, Term: i, Data: bytes.Repeat([]byte{byte(i)}, int(i)*1000)})
		}
		if err != nil {
			t.Fatal(err)
		}
		after := read()
		is := look(after)
		for _, b := range tornWrites(before, after) {
			if got := look(b); got != was && got != is {
				t.Fatalf("step %d: the store holds\n%s\nand neither\n%s\nnor\n%s", i, got, was, is)
			}
			ends++
		}
		before, was = after, is
	}
	if ends < 50 {
		t.Errorf("only %d ends were tried", ends)
	}
}

// tornWrites returns the possible contents of the file during a transaction.
func tornWrites(before, after []byte) (all [][]byte) {
	size := os.Getpagesize()
	grown := append(bytes.Clone(before), make([]byte, max(0, len(after)-len(before)))...)
	var data, meta []int // where changed pages begin; the first two pages name the others
	for at := 0; at < len(after); at += size {
		if !bytes.Equal(grown[at:at+size], after[at:at+size]) {
			if at < 2*size {
				meta = append(meta, at)
			} else {
				data = append(data, at)
			}
		}
	}
	end := func(whole []int, torn int) {
		b := bytes.Clone(grown)
		for _, at := range whole {
			copy(b[at:at+size], after[at:at+size])
		}
		copy(b[torn:torn+40], after[torn:torn+40]) // a meta page's content is 64 bytes behind its header of 16
		all = append(all, b)
	}
	for i, at := range data {
		end(data[:i], at) // in order
		end(data[i:], at) // or in any other
	}
	for _, at := range meta {
		end(data, at)
		end(append(data, at), at)
	}
	return all
}
