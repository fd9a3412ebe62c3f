package dirlist

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestMatchTreatsNamesAsText(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data[1]")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"[a].1.log", "[a].1.rdb", "[a].log", "a.1.log"} {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	want := []string{filepath.Join(dir, "[a].1.log")}
	if got, err := Match(dir, "[a].", ".log"); err != nil || !slices.Equal(got, want) {
		t.Errorf("Match = %q, %v; want %q", got, err, want)
	}
	for _, name := range []string{"missing", "a.1.log"} {
		if got, err := Match(filepath.Join(dir, name), "", ""); got != nil || err != nil {
			t.Errorf("Match in %s = %q, %v; want no paths and no error", name, got, err)
		}
	}
}

func TestMatchReportsUnreadableDirectory(t *testing.T) {
	loop := filepath.Join(t.TempDir(), "loop") // unreadable even for root
	if err := os.Symlink(loop, loop); err != nil {
		t.Fatal(err)
	}
	if _, err := Match(loop, "", ""); err == nil {
		t.Error("Match returned no error")
	}
}
