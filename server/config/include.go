package config

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// include reads the files that match, in order of name. A pattern may match
// nothing, as /etc/cached/conf.d/*.conf does at first; a plain path must exist.
func (c *Config) include(where string, words []string, from source, open []string) Faults {
	if len(words) != 2 {
		return Faults{{Where: where, Setting: "include", Problem: errWords.Error(), Allowed: "one path or glob"}}
	}
	paths, err := c.resolveInclude(where, words[1], open)
	if err != nil {
		return Faults{{Where: where, Setting: "include", Value: words[1], Problem: err.Error()}}
	}
	var faults Faults
	for _, p := range paths {
		inner := c.readPath(p, p, from, open)
		for i := range inner {
			if inner[i].Where == p { // the file as such: say who asked for it
				inner[i].Where = where + ": include " + p
			}
		}
		faults = append(faults, inner...)
	}
	return faults
}

// resolveInclude returns the files that an include line names. A relative path is looked up beside the
// including file first, and then where Redis looks for it.
func (c *Config) resolveInclude(where, pattern string, open []string) ([]string, error) {
	ours, redis := pattern, pattern
	if !filepath.IsAbs(pattern) {
		redis = filepath.Join(c.redisDir, pattern)
		if len(open) > 0 {
			ours = filepath.Join(filepath.Dir(open[len(open)-1]), pattern)
		}
	}
	found, err := matches(ours)
	if err != nil {
		return nil, err
	}
	other, _ := matches(redis) // the pattern has just been checked
	switch {
	case len(found) == 0 && len(other) == 0 && !isGlob(pattern):
		return []string{ours}, nil // reading it reports the error
	case len(found) == 0, len(other) > 0 && slices.ContainsFunc(found, func(p string) bool { return isAmong(p, open) }):
		return other, nil
	case len(other) > 0 && !slices.EqualFunc(found, other, sameFile):
		c.warnings = append(c.warnings, fmt.Sprintf("%s: including %s, but Redis would include %s; use an absolute path to choose", where, ours, redis))
	}
	return found, nil
}

// followDir tracks Redis's working directory, which changes as soon as Redis reads a dir line.
func (c *Config) followDir(dir string) {
	if !filepath.IsAbs(dir) {
		dir = filepath.Join(c.redisDir, dir)
	}
	c.redisDir = dir
}

func isGlob(pattern string) bool { return strings.ContainsAny(pattern, "*?[") }

// matches returns the existing files that a path or glob names.
func matches(pattern string) ([]string, error) {
	if isGlob(pattern) {
		return filepath.Glob(pattern)
	}
	if _, err := os.Lstat(pattern); os.IsNotExist(err) {
		return nil, nil
	}
	return []string{pattern}, nil
}

func isAmong(path string, files []string) bool {
	return slices.ContainsFunc(files, func(f string) bool { return sameFile(path, f) })
}

func sameFile(a, b string) bool {
	x, errX := os.Stat(a)
	y, errY := os.Stat(b)
	return errX == nil && errY == nil && os.SameFile(x, y)
}
