package batch

import (
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/script"
)

// What COMMAND INFO says of the keys of scripts.
const (
	worstRW = "A script may read or modify any key that is passed to it"
	worstRO = "A read-only script may read any key that is passed to it"
)

// Commands returns the commands that run scripts and functions.
func Commands() []admin.Command[*Runner] {
	return []admin.Command[*Runner]{
		{Command: command.Command{
			Name: "EVAL", Group: "scripting", Since: "2.6.0", Complexity: "Depends on the script that is executed.",
			Syntax:  "script numkeys [key [key ...]] [arg [arg ...]]",
			Summary: "Runs a Lua script.",
			Flags:   command.NoScript | command.Stale | command.SkipMonitor | command.NoMandatoryKeys,
			Keys:    []command.KeySpec{{Flags: command.RW | command.Access | command.Update, Index: 2, Step: 1, Counted: true, First: 1, Notes: worstRW}},
		}, Run: (*Runner).eval},
		{Command: command.Command{
			Name: "EVALSHA", Group: "scripting", Since: "2.6.0", Complexity: "Depends on the script that is executed.",
			Syntax:  "sha1 numkeys [key [key ...]] [arg [arg ...]]",
			Summary: "Runs a loaded Lua script by its SHA1 hash.",
			Flags:   command.NoScript | command.Stale | command.SkipMonitor | command.NoMandatoryKeys,
			Keys:    []command.KeySpec{{Flags: command.RW | command.Access | command.Update, Index: 2, Step: 1, Counted: true, First: 1}},
		}, Run: (*Runner).evalSHA},
		{Command: command.Command{
			Name: "EVALSHA_RO", Group: "scripting", Since: "7.0.0", Complexity: "Depends on the script that is executed.",
			Syntax:  "sha1 numkeys [key [key ...]] [arg [arg ...]]",
			Summary: "Runs a loaded Lua script by its SHA1 hash, without allowing writes.",
			Flags:   command.Read | command.NoScript | command.Stale | command.SkipMonitor | command.NoMandatoryKeys,
			Keys:    []command.KeySpec{{Flags: command.RO | command.Access, Index: 2, Step: 1, Counted: true, First: 1}},
		}, Run: (*Runner).evalSHA},
		{Command: command.Command{
			Name: "EVAL_RO", Group: "scripting", Since: "7.0.0", Complexity: "Depends on the script that is executed.",
			Syntax:  "script numkeys [key [key ...]] [arg [arg ...]]",
			Summary: "Runs a Lua script without allowing writes.",
			Flags:   command.Read | command.NoScript | command.Stale | command.SkipMonitor | command.NoMandatoryKeys,
			Keys:    []command.KeySpec{{Flags: command.RO | command.Access, Index: 2, Step: 1, Counted: true, First: 1, Notes: worstRO}},
		}, Run: (*Runner).eval},
		{Command: command.Command{
			Name: "FCALL", Group: "scripting", Since: "7.0.0", Complexity: "Depends on the script that is executed.",
			Syntax:  "function numkeys [key [key ...]] [arg [arg ...]]",
			Summary: "Runs a function.",
			Flags:   command.NoScript | command.Stale | command.SkipMonitor | command.NoMandatoryKeys,
			Keys:    []command.KeySpec{{Flags: command.RW | command.Access | command.Update, Index: 2, Step: 1, Counted: true, First: 1, Notes: worstRW}},
		}, Run: (*Runner).fcall},
		{Command: command.Command{
			Name: "FCALL_RO", Group: "scripting", Since: "7.0.0", Complexity: "Depends on the script that is executed.",
			Syntax:  "function numkeys [key [key ...]] [arg [arg ...]]",
			Summary: "Runs a function without allowing writes.",
			Flags:   command.Read | command.NoScript | command.Stale | command.SkipMonitor | command.NoMandatoryKeys,
			Keys:    []command.KeySpec{{Flags: command.RO | command.Access, Index: 2, Step: 1, Counted: true, First: 1, Notes: worstRO}},
		}, Run: (*Runner).fcall},
	}
}

// fcall is FCALL and FCALL_RO.
func (r *Runner) fcall(c *engine.Call) {
	f := r.srv.o.Scripts.Function(c.Args[1])
	if f == nil {
		r.runNoScript(c, errNoFunction)
		return
	}
	keys, argv, err := split(c)
	if err == protocol.ErrNotInteger {
		err = errBadKeys
	}
	if err != nil {
		r.runNoScript(c, err)
		return
	}
	h := r.host(c)
	defer h.release()
	h.keys, h.argv, h.function = keys, argv, f
	h.runLocked(f.Flags)
}

func (r *Runner) eval(c *engine.Call) {
	sc := r.srv.o.Scripts.FindBody(c.Args[1])
	if sc == nil {
		var err error
		if sc, err = r.srv.o.Scripts.Eval(c.Args[1]); err != nil {
			r.runNoScript(c, err)
			return
		}
	}
	r.runScript(c, sc)
}

func (r *Runner) evalSHA(c *engine.Call) {
	sc := r.FindScript(c.Args[1])
	if sc == nil {
		r.runNoScript(c, errNoScript)
		return
	}
	r.runScript(c, sc)
}

// runNoScript answers a call that has no script to run, and shows it to monitors as any other.
func (r *Runner) runNoScript(c *engine.Call, err error) {
	if r.srv.o.Monitors.Active() {
		r.session.Show(StartsScript, c.Cmd, c.Args)
	}
	c.Out.Error(err)
}

// split takes the keys and arguments of a call apart.
func split(c *engine.Call) (keys, argv [][]byte, err error) {
	n, ok := protocol.ParseInt(c.Args[2])
	switch {
	case !ok:
		return nil, nil, protocol.ErrNotInteger
	case n > int64(len(c.Args)-3):
		return nil, nil, errKeysMany
	case n < 0:
		return nil, nil, errKeysNegative
	}
	return c.Args[3 : 3+n], c.Args[3+n:], nil
}

func (r *Runner) runScript(c *engine.Call, sc *script.Script) {
	keys, argv, err := split(c)
	if err != nil {
		r.runNoScript(c, err)
		return
	}
	h := r.host(c)
	defer h.release()
	h.keys, h.argv, h.script, h.declared = keys, argv, sc, sc.Shape.Declared
	h.runLocked(sc.Flags)
}
