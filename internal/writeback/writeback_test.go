package writeback

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// recorder notes its length at each sync.
type recorder struct {
	bytes.Buffer
	syncs []int
	err   error
}

func (r *recorder) Sync() error {
	r.syncs = append(r.syncs, r.Len())
	return r.err
}

func TestLongWriteIsSplitIntoSteps(t *testing.T) {
	var r recorder
	w := NewWriter(&r)
	for _, size := range []int{10, 2 * Step, Step - 11} {
		if n, err := w.Write(make([]byte, size)); n != size || err != nil {
			t.Fatalf("wrote %d of %d bytes: %v", n, size, err)
		}
	}
	if want := []int{Step, 2 * Step}; !slices.Equal(r.syncs, want) {
		t.Errorf("synced at %v, want %v", r.syncs, want)
	}

	// The kernel reports a failed write only once, so the final sync would miss it.
	r.err = errors.New("input/output error")
	if _, err := w.Write([]byte("xy")); !errors.Is(err, r.err) {
		t.Errorf("a failed sync returned %v", err)
	}
}

func TestFileReceivesAllBytes(t *testing.T) {
	f, err := os.Create(filepath.Join(t.TempDir(), "file"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()

	want := bytes.Repeat([]byte("abc"), Step)
	if _, err := NewWriter(f).Write(want); err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(f.Name()); err != nil || !bytes.Equal(got, want) {
		t.Errorf("read %d of %d bytes: %v", len(got), len(want), err)
	}
}

func TestSyncReportsErrors(t *testing.T) {
	f, err := os.Create(filepath.Join(t.TempDir(), "file"))
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(Sync(f), f.Close()); err != nil {
		t.Fatal(err)
	}
	if Sync(f) == nil {
		t.Error("a closed file was synced")
	}
}
