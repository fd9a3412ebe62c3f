package request

import (
	"slices"
	"strconv"

	"github.com/cachedserver/cached/internal/namespace"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/argv"
)

// HasSharedNames reports whether a command takes tags, the name of a function or the number of a database. These
// depend on the user.
func HasSharedNames(cmd *command.Command) bool {
	return cmd.Flags&(command.DropsTags|command.NamesDatabase) != 0 || cmd.Name == "LEASEFILL" || cmd.Name == "FCALL" || cmd.Name == "FCALL_RO"
}

// Qualify returns the arguments of a command that passes HasSharedNames, with these names in their stored form. It must
// be applied once, where a client or a script makes the call.
func Qualify(scope namespace.Scope, cmd *command.Command, args [][]byte) [][]byte {
	if scope.All {
		return args
	}

	args = slices.Clone(args)
	var tags [][]byte
	switch {
	case cmd.Is(command.NamesDatabase):
		cmd.EachDatabase(args, func(i, db int) {
			args[i] = strconv.AppendInt(nil, int64(scope.Databases.Stored(db)), 10)
		})
	case cmd.Is(command.DropsTags):
		tags = args[1:]
	case cmd.Name == "LEASEFILL":
		tags = tagsOfFill(args)
	default:
		args[1] = scope.Function(args[1])
	}
	for i, tag := range tags {
		tags[i] = scope.Tag(tag)
	}
	return args
}

// tagsOfFill returns the part of LEASEFILL's arguments that are tags. Every option except NEGATIVE takes an argument.
func tagsOfFill(args [][]byte) [][]byte {
	for i := 3; i+1 < len(args); i++ {
		if argv.Is(args[i], "TAGS") {
			n, _ := protocol.ParseInt(args[i+1]) // the command refuses a wrong count
			rest := args[i+2:]
			return rest[:min(max(n, 0), int64(len(rest)))]
		}
		if !argv.Is(args[i], "NEGATIVE") {
			i++
		}
	}
	return nil
}
