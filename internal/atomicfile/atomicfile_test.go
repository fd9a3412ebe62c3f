//go:build unix

package atomicfile

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestWriteReplacesSymlinkAndKeepsModeOnRequest(t *testing.T) {
	for _, tc := range []struct {
		options Options
		mode    os.FileMode
	}{
		{Options{}, 0o600},
		{Options{NoSync: true}, 0o600},
		{Options{TempPattern: ".new-*", KeepMode: true}, 0o640},
	} {
		target, link := filepath.Join(t.TempDir(), "target"), filepath.Join(t.TempDir(), "link")
		err := errors.Join(Write(target, []byte("old"), tc.options), os.Chmod(target, 0o640), os.Symlink(target, link), Write(link, []byte("new"), tc.options))
		info, statErr := os.Stat(link)
		if err != nil || statErr != nil {
			t.Fatal(err, statErr)
		}
		if got, _ := os.ReadFile(target); string(got) != "old" || info.Mode() != tc.mode {
			t.Errorf("%+v: the target contains %q, and the mode is %v", tc, got, info.Mode())
		}
	}
}

func TestWriteReusesTheTemporaryFileOfACrash(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "file")
	err := errors.Join(os.WriteFile(path+".new", []byte("left by a crash"), 0o600), Write(path, []byte("new"), Options{}))
	got, _ := os.ReadFile(path)
	if left, _ := os.ReadDir(dir); err != nil || string(got) != "new" || len(left) != 1 {
		t.Errorf("Write returned %v, wrote %q and left %v", err, got, left)
	}
}

func TestFailedWriteLeavesNoFile(t *testing.T) {
	dir := t.TempDir()
	temp, err := os.CreateTemp(dir, "")
	if err != nil {
		t.Fatal(err)
	}
	err = Finish(temp, filepath.Join(dir, "file"), os.ErrInvalid)
	if left, _ := os.ReadDir(dir); !errors.Is(err, os.ErrInvalid) || len(left) > 0 {
		t.Errorf("Finish returned %v and left %v", err, left)
	}
}
