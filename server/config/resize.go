package config

import (
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"
)

// Machine returns the bytes of memory to which percentages refer, or 0 if they are unknown.
func (c *Config) Machine() int64 { return c.machine.Load() }

func (c *Config) env() env { return env{memory: c.Machine()} }

// FollowMachine reads the memory limit of the machine or container again, and applies it to a percentage in
// maxmemory. It reports whether the limit has changed. It does nothing while another change is in progress.
func (c *Config) FollowMachine() (changed bool, err error) {
	return c.followMachine(physicalMemory(), os.DirFS("/"))
}

func (c *Config) followMachine(physical int64, root fs.FS) (changed bool, err error) {
	files := &checkedFS{FS: root}
	memory := least(physical, cgroupLimit(files))
	if files.failed || memory == 0 || memory == c.Machine() || !c.changing.TryLock() {
		return false, nil
	}
	defer c.changing.Unlock()
	c.machine.Store(memory)
	r := c.Ref("maxmemory")
	old := r.Value()
	if !strings.HasSuffix(old.written, "%") {
		return true, nil
	}
	v, err := r.set.Kind.parse([]string{old.written}, c.env())
	if err != nil {
		return true, err
	}
	v.builtin = old.builtin
	c.mu.Lock()
	r.v.Store(v) // unlike Set, this keeps the origin of the value
	hooks := c.hooks
	c.mu.Unlock()
	for _, h := range hooks {
		if slices.Contains(h.refs, r) {
			err = errors.Join(err, h.run(old, v))
		}
	}
	return true, err
}

// checkedFS records transient errors. A process that is out of file descriptors must not conclude that it has no limit.
type checkedFS struct {
	fs.FS
	failed bool
}

// ReadFile implements fs.ReadFileFS.
func (f *checkedFS) ReadFile(name string) ([]byte, error) {
	text, err := fs.ReadFile(f.FS, name)
	f.failed = f.failed || err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission)
	return text, err
}
