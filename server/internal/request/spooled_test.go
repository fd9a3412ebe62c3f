package request

import (
	"path/filepath"
	"slices"
	"testing"
)

func TestSpoolStopsAtTheLastByteHoweverTheRequestIsCut(t *testing.T) {
	text := []byte("*5\r\n$4\r\nMSET\r\n$0\r\n\r\n$6\r\n\r\n$1\r\n\r\n$3\r\nkey\r\n$10\r\n0123456789\r\n")
	in := append(slices.Clone(text), "PING\r\n"...)
	for _, dir := range []string{t.TempDir(), filepath.Join(t.TempDir(), "missing")} {
		for cut := range in {
			r := NewSpooled(dir, text, 0, 100)
			used, _ := r.Take(in[:cut], nil)
			_, _ = r.Take(in[used:], nil)
			got, err := r.Load(0)
			r.Close()
			if err != nil || !slices.Equal(got, text[:len(text)-1]) {
				t.Fatalf("cut at %d: got %q, %v", cut, got, err)
			}
		}
	}
}

func TestSpoolWithoutADirectoryWritesNoFile(t *testing.T) {
	text := []byte("*2\r\n$3\r\nDEL\r\n$3\r\nkey\r\n")
	r := NewSpooled("", text, 0, 100)
	defer r.Close()
	if used, err := r.Take(text, nil); err != nil || r.InFile() != 0 || r.InMemory() != used {
		t.Errorf("took %d bytes, of which %d are in a file and %d in memory: %v", used, r.InFile(), r.InMemory(), err)
	}
}
