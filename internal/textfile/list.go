package textfile

import (
	"fmt"
	"strings"
)

// ReadList returns the entries of a file. Commas and white space separate them, and # starts a comment.
func ReadList(path string) (entries []string, err error) {
	text, err := ReadFile(path)
	if err != nil {
		return nil, err
	}
	if err := CheckLines(string(text)); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	for line := range strings.Lines(string(text)) {
		line, _, _ = strings.Cut(line, "#")
		entries = append(entries, strings.Fields(strings.ReplaceAll(line, ",", " "))...)
	}
	return entries, nil
}
