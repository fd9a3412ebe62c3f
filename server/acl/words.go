package acl

import (
	"bytes"
	"strconv"
	"strings"
)

// Words returns the arguments of a command that a permission check names. Spaces separate them. The last
// argument may be a quoted Go string, so that it can be any key.
func Words(command string) [][]byte {
	head, quoted, _ := strings.Cut(command, ` "`)
	if last, err := strconv.Unquote(`"` + quoted); err == nil {
		return append(bytes.Fields([]byte(head)), []byte(last))
	}
	return bytes.Fields([]byte(command))
}
