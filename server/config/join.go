package config

import (
	"net"
	"os"
	"strings"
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
