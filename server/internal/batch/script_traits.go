package batch

import (
	"strings"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/script"
)

// Traits is what a node knows about a script before it runs.
type Traits struct {
	name       string // its hash, or the name of the function
	Brief      bool   // it has no long loops, or its last run was short
	Declared   bool   // its source shows that it uses only its KEYS
	undeclared bool   // it has used other keys
}

// TraitsOf returns the traits of the script or function that a call runs, and whether the node has it.
func (r *Runner) TraitsOf(q request.Call) (traits Traits, known bool) {
	var sc *script.Script
	switch q.Cmd.Name {
	case "EVAL", "EVAL_RO":
		sc = r.srv.o.Scripts.FindBody(q.Args[1])
	case "EVALSHA", "EVALSHA_RO":
		sc = r.FindScript(q.Args[1])
	default:
		if f := r.srv.o.Scripts.Function(q.Args[1]); f != nil {
			return Traits{name: f.Name, Brief: f.WasBrief.Load() || !r.session.MayRunLong(q.Cmd, q.Args), undeclared: f.Undeclared.Load()}, true
		}
	}
	if sc == nil {
		return traits, false
	}
	return Traits{sc.SHA, sc.WasBrief.Load() || sc.Shape.Brief(len(q.Args)), sc.Shape.Declared, sc.Undeclared.Load()}, true
}

// FindScript returns the script with the given hash, or nil.
func (r *Runner) FindScript(hash []byte) *script.Script {
	if sc := r.srv.o.Scripts.Find(hash); sc != nil || r.caller.remote == nil {
		return sc
	}
	return r.caller.remote.scripts[strings.ToLower(string(hash))]
}

// ForgetScripts drops the scripts that came with a forwarded batch, for SCRIPT FLUSH.
func (r *Runner) ForgetScripts() {
	if remote := r.caller.remote; remote != nil {
		remote.scripts = nil
	}
}

// FlagsOf returns a command's flags; those of a call of a script follow from what the script
// says of itself. One that says nothing may write, and its commands are refused singly.
func (srv *Service) FlagsOf(cmd *command.Command, args [][]byte) command.Flags {
	if cmd.Group != "scripting" || !cmd.Is(command.NoMandatoryKeys) {
		return cmd.Flags
	}
	byBody := cmd.Name == "EVAL" || cmd.Name == "EVAL_RO"
	says, known := srv.o.Scripts.FlagsOf(cmd.Name[0] == 'F', byBody, args[1])
	switch {
	case known && says&script.Plain == 0:
		return cmd.Flags&^command.Stale | needsOf(says)
	case cmd.Is(command.Read):
		return cmd.Flags
	}
	return cmd.Flags | command.MayReplicate
}

// needsOf are the flags of a command that does what a script says of itself.
func needsOf(says script.Flags) (flags command.Flags) {
	if says&script.AllowStale != 0 {
		flags |= command.Stale
	}
	if says&script.NoWrites == 0 {
		flags |= command.Write | command.MayReplicate
		if says&script.AllowOOM == 0 {
			flags |= command.DenyOOM
		}
	}
	return flags
}
