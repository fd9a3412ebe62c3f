package acl

import (
	"bytes"
	"strconv"
	"strings"
)

// Words returns the database and the arguments of a command that a permission check names. Spaces separate them. The
// last argument may be a quoted Go string, so that it can be any key. The database is AnyDatabase unless the command
// comes from InDatabase.
func Words(command string) (db int, args [][]byte) {
	db = AnyDatabase
	if first, rest, _ := strings.Cut(command, " "); strings.HasPrefix(first, "db=") {
		db, _ = strconv.Atoi(first[len("db="):])
		command = rest
	}

	head, quoted, _ := strings.Cut(command, ` "`)
	if last, err := strconv.Unquote(`"` + quoted); err == nil {
		return db, append(bytes.Fields([]byte(head)), []byte(last))
	}
	return db, bytes.Fields([]byte(command))
}

// InDatabase names a command that runs while db is selected, in the form that Words reads.
func InDatabase(db int, command string) string { return "db=" + strconv.Itoa(db) + " " + command }
