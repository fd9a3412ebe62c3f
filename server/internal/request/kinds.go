package request

import (
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/stats"
)

// RunsScript reports whether a command runs a script or a function.
func RunsScript(cmd *command.Command) bool {
	return cmd.Group == "scripting" && cmd.Is(command.NoMandatoryKeys)
}

// IsBlockingPop reports whether a command waits for an element of a list or a sorted set.
func IsBlockingPop(cmd *command.Command) bool {
	return cmd.Is(command.Blocking) && (cmd.Group == "list" || cmd.Group == "sorted-set")
}

// Publishes tells whether a command sends a message.
func Publishes(cmd *command.Command) bool {
	return cmd.Channels == command.PublishTo && cmd.Group == "pubsub"
}

// Cacheable reports whether a tracking client may cache the reply of a command.
func Cacheable(cmd *command.Command) bool { return cmd.Is(command.Read) || cmd.Quick != nil }

// MayWait tells which of the server's commands cannot run while stripes are held.
func MayWait(cmd *command.Command) bool {
	switch cmd.Group {
	case "connection", "pubsub", "scripting", "transactions":
		return false
	}
	return true
}

// IsErrorReply reports whether an encoded reply is an error.
func IsErrorReply(reply []byte) bool { return len(reply) > 0 && reply[0] == '-' }

// IsNullReply reports whether an encoded reply is a null.
func IsNullReply(reply []byte) bool {
	return len(reply) > 1 && (reply[0] == '_' || reply[1] == '-' && reply[0] != ':')
}

// CodeOf is the code of an error reply.
func CodeOf(reply []byte) string {
	for i, c := range reply[1:] {
		if c == ' ' || c == '\r' {
			return string(reply[1 : 1+i])
		}
	}
	return "ERR"
}

// FigureOf is under whose ID a call is counted. To Redis what DEBUG does are not
// subcommands, so they count as DEBUG.
func FigureOf(cmd *command.Command) int {
	if p := cmd.Parent(); p != nil && cmd.Is(command.Protected) {
		return p.ID()
	}
	return cmd.ID()
}

// OutcomeOf returns the outcome under which a call that has run is counted.
func OutcomeOf(failed bool) stats.Outcome {
	if failed {
		return stats.Failed
	}
	return stats.OK
}

// SharesClock reports whether a command is usually too short to be worth timing by itself.
func SharesClock(cmd *command.Command) bool {
	return (cmd.Is(command.Fast) || cmd.OneKey() != 0) && !cmd.Is(command.Protected)
}
