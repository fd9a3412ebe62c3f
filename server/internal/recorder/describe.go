package recorder

import (
	"bytes"
	"crypto/sha1"
	"fmt"
	"strings"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/argv"
	"github.com/cachedserver/cached/server/internal/request"
)

// DescribeFlush describes a call that empties or swaps databases. ok is false for other calls and invalid arguments.
func DescribeFlush(cmd *command.Command, args [][]byte, db int64) (d Deletion, ok bool) {
	switch {
	case !cmd.Is(command.Empties):
		return d, false
	case cmd.Is(command.Swaps):
		a, isA := protocol.ParseInt(args[1])
		b, isB := protocol.ParseInt(args[2])
		return Deletion{Text: fmt.Sprintf("SWAPDB of databases %d and %d", a, b)}, isA && isB && a != b
	case cmd.Is(command.EmptiesSelected):
		d.Text = fmt.Sprintf("%s of database %d", cmd.Name, db)
	default:
		d.Text = cmd.Name + " of all databases"
	}
	return d, len(args) == 1 || len(args) == 2 && (argv.Is(args[1], "SYNC") || argv.Is(args[1], "ASYNC"))
}

// ScriptLabel names the script or function that a call runs. It returns "" for other commands.
func ScriptLabel(cmd *command.Command, args [][]byte) string {
	switch {
	case !request.RunsScript(cmd) || len(args) < 2:
		return ""
	case strings.HasPrefix(cmd.Name, "FCALL"):
		return "function " + string(args[1])
	case strings.HasPrefix(cmd.Name, "EVALSHA"):
		return "script " + string(args[1])
	default:
		return fmt.Sprintf("script %x", sha1.Sum(args[1]))
	}
}

// NotePrefixRule records a successful PREFIX SET or PREFIX DEL.
func (r *Recorder) NotePrefixRule(by Caller, args [][]byte) {
	text := "PREFIX " + strings.ToUpper(string(args[1])) + " was applied"
	r.NoteChange(by, activity.KindSetting, text, string(bytes.Join(args[2:], []byte(" "))))
}
