// Package argv compares and converts the arguments of a command.
package argv

import "bytes"

// Is reports whether arg is the given word, ignoring ASCII case.
func Is(arg []byte, word string) bool {
	return len(arg) == len(word) && bytes.EqualFold(arg, []byte(word))
}

// Lower returns arg in lower case, for use as a lookup key.
func Lower(arg []byte) string { return string(bytes.ToLower(arg)) }

// Strings copies the arguments into strings.
func Strings(args [][]byte) []string {
	out := make([]string, len(args))
	for i, a := range args {
		out[i] = string(a)
	}
	return out
}

// Cut returns at most the first n bytes of arg, for quoting it in an error.
func Cut(arg []byte, n int) []byte { return arg[:min(len(arg), n)] }
