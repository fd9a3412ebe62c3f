package config

import (
	"bytes"
	"slices"
	"strings"
)

// sources are what Load was given, for Reload.
type sources struct {
	args, environ []string
	stdin         bytes.Buffer // what was read of it
}

// values are the present ones, by refs. mu is held.
func (c *Config) values() []*Value {
	list := make([]*Value, len(c.refs))
	for i, r := range c.refs {
		list[i] = r.v.Load()
	}
	return list
}

// Reload reads the file and the secrets in files again, under the same flags and
// environment, and returns what they say now and did not when they were read last: names
// and values for Set, and the names of settings that only a restart changes. What CONFIG
// SET has changed stays unless the file has a new value for it.
//
// The same pairs are returned again until the caller applies them and calls applied.
func (c *Config) Reload() (pairs, restart []string, applied func(), err error) {
	now, err := c.reread()
	if err != nil {
		return nil, nil, nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, v := range now {
		switch s := c.refs[i].set; {
		case sameLines(v, c.loaded[i]) && !s.pins(c.loaded[i], v):
		case s.Fixed || s.Protected:
			restart = append(restart, s.Name)
		default:
			pairs = append(pairs, s.Name, v.written)
		}
	}
	return pairs, restart, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.loaded = now
		if len(pairs) > 0 {
		}
	}, nil
}

// sameLines is sameWritten, but compares every line of a repeatable directive such as user.
func sameLines(a, b *Value) bool {
	linesA, _ := a.parts.([][]string)
	linesB, _ := b.parts.([][]string)
	return sameWritten(a, b) && slices.EqualFunc(linesA, linesB, slices.Equal)
}

// reread returns the values that a restart would load, in the order of refs. It reads files
// without holding mu, so that a stalled file system does not block readers.
func (c *Config) reread() ([]*Value, error) {
	next, err := c.restarted()
	return next.loaded, err
}

// restarted returns the configuration that a restart would load.
func (c *Config) restarted() (*Config, error) {
	c.mu.Lock()
	args, environ, stdin := c.placed(), c.sources.environ, c.sources.stdin.Bytes()
	c.mu.Unlock()
	now := newConfig(c.Machine())
	err := now.Load(args, environ, bytes.NewReader(stdin))
	return now, err
}

// noteRewritten records the values that Rewrite has stored, so that the next Reload
// compares the file with them and not with its older content.
func (c *Config) noteRewritten() {
	now, err := c.reread()
	if err != nil {
		return // Reload reports the invalid line
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range c.loaded {
		if r := c.refs[i]; r.set.FileOnly || sameWritten(now[i], r.Value()) {
			c.loaded[i] = now[i]
		}
	}
}

// placed are the arguments with the file's name as it was found at the start.
func (c *Config) placed() []string {
	args := slices.Clone(c.sources.args)
	for i, a := range args {
		if strings.HasPrefix(a, "--") {
			break
		}
		if a != "-" {
			args[i] = c.file
		}
	}
	return args
}
