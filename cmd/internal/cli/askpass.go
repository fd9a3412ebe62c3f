package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"
)

// readPassword implements --askpass. Without a terminal, it reads the first line of standard input.
func readPassword(std streams) (string, error) {
	if f, ok := std.in.(*os.File); ok && term.IsTerminal(int(f.Fd())) {
		fmt.Fprint(std.err, "Password: ")
		defer fmt.Fprintln(std.err)
		password, err := term.ReadPassword(int(f.Fd()))
		return string(password), err
	}
	var line []byte
	for {
		var b [1]byte // unbuffered, because the subcommand may read the remaining input
		switch _, err := io.ReadFull(std.in, b[:]); {
		case errors.Is(err, io.EOF), b[0] == '\n':
			return strings.TrimSuffix(string(line), "\r"), nil
		case err != nil:
			return "", err
		}
		line = append(line, b[0])
	}
}
