package datadir

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func checkFile(t *testing.T, path, want string) {
	t.Helper()
	if got, err := os.ReadFile(path); err != nil || string(got) != want {
		t.Errorf("%s contains %q (%v), want %q", filepath.Base(path), got, err, want)
	}
}

func TestMoveAsideNeverOverwritesACopy(t *testing.T) {
	path := filepath.Join(t.TempDir(), "f")
	for _, text := range []string{"a", "b", "c", "d", "e"} {
		must(t, WriteFile(path, []byte(text)))
		_, err := MoveAside(path)
		must(t, err)
	}
	must(t, WriteFile(path, []byte("f")))
	if _, err := MoveAside(path); !errors.Is(err, errTooManyAside) {
		t.Errorf("the sixth move returned %v", err)
	}
	for suffix, want := range map[string]string{"": "f", ".was": "e", ".was.2": "a", ".was.5": "d"} {
		checkFile(t, path+suffix, want)
	}
}

func TestLineageFormat(t *testing.T) {
	dir := t.TempDir()
	for synced, text := range map[bool]string{false: "ff", true: "ff synced"} {
		must(t, WriteLineage(dir, 255, synced))
		checkFile(t, filepath.Join(dir, "lineage"), text)
		if lineage, got, err := ReadLineage(dir); lineage != 255 || got != synced || err != nil {
			t.Errorf("ReadLineage of %q = %d, %v, %v", text, lineage, got, err)
		}
	}
}

func TestProgressIsTakenOnce(t *testing.T) {
	dir, saved := t.TempDir(), Progress{Segment: 1, Bytes: 2, Boot: "b", MetaTerm: 3, MetaIndex: 4, Peers: true}
	must(t, WriteProgress(dir, saved))
	checkFile(t, filepath.Join(dir, "written.json"), `{"segment":1,"bytes":2,"boot":"b","meta_term":3,"meta_index":4,"peers":true}`)
	for _, want := range []Progress{saved, {}} {
		if got, err := TakeProgress(dir); got != want || err != nil {
			t.Errorf("TakeProgress = %+v, %v, want %+v", got, err, want)
		}
	}
}

// A start that is interrupted after the move repeats it. Recovery reads only the unnumbered copy.
func TestRepeatedMoveAsideKeepsTheCopyInPlace(t *testing.T) {
	path := filepath.Join(t.TempDir(), "f")
	must(t, WriteFile(path, []byte("a")))
	to, err := MoveAside(path)
	must(t, err)
	if _, err := MoveAside(path); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the second move returned %v", err)
	}
	checkFile(t, to, "a")
}
