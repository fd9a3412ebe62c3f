package provision

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

const (
	private fs.FileMode = 0o600
	public  fs.FileMode = 0o644
)

// file is a file to be created.
type file struct {
	path     string
	data     []byte
	mode     fs.FileMode
	renameTo string // if set, the file replaces this one after all files have been created
}

func (r *run) add(path string, data []byte, mode fs.FileMode) {
	r.files = append(r.files, file{path: path, data: data, mode: mode})
}

func (r *run) replace(path string, data []byte, mode fs.FileMode) {
	r.files = append(r.files, file{path: path + ".new", data: data, mode: mode, renameTo: path})
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// unusedName returns the first of path.1, path.2, ... that does not exist.
func unusedName(path string) string {
	for n := 1; ; n++ {
		if name := fmt.Sprintf("%s.%d", path, n); !exists(name) {
			return name
		}
	}
}

// writeFiles creates all files or none, and then does the renames.
func writeFiles(files []file) error {
	for _, f := range files {
		if exists(f.path) {
			return fmt.Errorf("%s already exists, so nothing was written; move it away or choose another directory", f.path)
		}
	}
	for i, f := range files {
		if err := f.create(); err != nil {
			for _, created := range files[:i] {
				os.Remove(created.path)
			}
			return err
		}
	}
	for _, f := range files {
		if f.renameTo == "" {
			continue
		}
		if err := os.Rename(f.path, f.renameTo); err != nil {
			return err
		}
	}
	return nil
}

func (f file) create() error {
	if err := os.MkdirAll(filepath.Dir(f.path), 0o700); err != nil {
		return err
	}
	out, err := os.OpenFile(f.path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, f.mode)
	if err != nil {
		return err
	}
	_, err = out.Write(f.data)
	if err = cmp.Or(err, out.Sync(), out.Close()); err != nil {
		os.Remove(f.path)
	}
	return err
}
