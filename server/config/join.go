package config

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/cachedserver/cached/internal/textfile"
)

// Join returns the entries of the join setting.
func (c *Config) Join() []string { return splitJoin(c.String("join")) }

// splitJoin splits a join list at commas and white space, except for spaces in the path of a file: entry.
func splitJoin(text string) (entries []string) {
	for part := range strings.FieldsFuncSeq(text, func(c rune) bool { return strings.ContainsRune(",\r\n\t", c) }) {
		for words := strings.Split(strings.Trim(part, " "), " "); len(words) > 0; {
			n := 1
			if strings.HasPrefix(words[0], "file:") {
				n = fileEntryLength(words)
			}
			if entry := strings.TrimRight(strings.Join(words[:n], " "), " "); entry != "" {
				entries = append(entries, entry)
			}
			words = words[n:]
		}
	}
	return entries
}

// fileEntryLength returns how many words belong to the file: entry that starts at words[0].
// "file:a b" is either one path, or a path and a host, so the longest path that exists wins.
// If the file does not exist yet, its path extends to the next word that is clearly an entry.
func fileEntryLength(words []string) int {
	for n := len(words); n > 0; n-- {
		info, err := os.Stat(strings.TrimPrefix(strings.Join(words[:n], " "), "file:"))
		if err == nil && !info.IsDir() {
			return n
		}
	}
	for i, word := range words[1:] {
		if strings.Contains(word, ":") || strings.Contains(word, "._tcp.") || net.ParseIP(word) != nil {
			return i + 1
		}
	}
	return len(words)
}

// isNodeAddress reports whether entry has the form of a host, a host and port, or an SRV name.
func isNodeAddress(entry string) bool {
	_, port, err := net.SplitHostPort(entry)
	n, _ := strconv.ParseUint(port, 10, 64) //nolint:errcheck // n is out of range after an error
	return !strings.ContainsAny(entry, `/;"'`) && (err != nil || n >= 1 && n <= 65535)
}

// checkJoinFiles reads the files of the join setting as the node will. A file that is missing, or that has some
// valid addresses, gets only a warning, because the node reads it again for each attempt. The caller holds mu.
func (c *Config) checkJoinFiles() (faults Faults) {
	for _, entry := range c.Join() {
		path, isFile := strings.CutPrefix(entry, "file:")
		if !isFile {
			continue
		}
		entries, err := textfile.ReadList(path)
		if i := slices.IndexFunc(entries, func(e string) bool { return !isNodeAddress(e) }); i >= 0 {
			err = fmt.Errorf("%s: %q is not a valid node address", path, entries[i])
		}
		if err == nil {
			continue
		}
		f := Fault{Where: c.Ref("join").where, Setting: "join", Problem: err.Error()}
		if errors.As(err, new(*fs.PathError)) || slices.ContainsFunc(entries, isNodeAddress) {
			c.warnings = append(c.warnings, f.Error())
		} else {
			faults = append(faults, f)
		}
	}
	return faults
}
