package server

import (
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
)

// What COMMAND INFO says of the keys of scripts.
const (
	worstRW = "A script may read or modify any key that is passed to it"
	worstRO = "A read-only script may read any key that is passed to it"
)

// scriptingCommands are the commands that run scripts and functions.
func scriptingCommands() []local {
	return []local{
		{Command: command.Command{
			Name: "EVAL", Group: "scripting", Since: "2.6.0", Complexity: "Depends on the script that is executed.",
			Syntax:  "script numkeys [key [key ...]] [arg [arg ...]]",
			Summary: "Runs a Lua script.",
			Flags:   command.NoScript | command.Stale | command.SkipMonitor | command.NoMandatoryKeys,
			Keys:    []command.KeySpec{{Flags: command.RW | command.Access | command.Update, Index: 2, Step: 1, Counted: true, First: 1, Notes: worstRW}},
		}, run: (*session).eval},
		{Command: command.Command{
			Name: "EVALSHA", Group: "scripting", Since: "2.6.0", Complexity: "Depends on the script that is executed.",
			Syntax:  "sha1 numkeys [key [key ...]] [arg [arg ...]]",
			Summary: "Runs a loaded Lua script by its SHA1 hash.",
			Flags:   command.NoScript | command.Stale | command.SkipMonitor | command.NoMandatoryKeys,
			Keys:    []command.KeySpec{{Flags: command.RW | command.Access | command.Update, Index: 2, Step: 1, Counted: true, First: 1}},
		}, run: (*session).evalSHA},
		{Command: command.Command{
			Name: "EVALSHA_RO", Group: "scripting", Since: "7.0.0", Complexity: "Depends on the script that is executed.",
			Syntax:  "sha1 numkeys [key [key ...]] [arg [arg ...]]",
			Summary: "Runs a loaded Lua script by its SHA1 hash, without allowing writes.",
			Flags:   command.Read | command.NoScript | command.Stale | command.SkipMonitor | command.NoMandatoryKeys,
			Keys:    []command.KeySpec{{Flags: command.RO | command.Access, Index: 2, Step: 1, Counted: true, First: 1}},
		}, run: (*session).evalSHA},
		{Command: command.Command{
			Name: "EVAL_RO", Group: "scripting", Since: "7.0.0", Complexity: "Depends on the script that is executed.",
			Syntax:  "script numkeys [key [key ...]] [arg [arg ...]]",
			Summary: "Runs a Lua script without allowing writes.",
			Flags:   command.Read | command.NoScript | command.Stale | command.SkipMonitor | command.NoMandatoryKeys,
			Keys:    []command.KeySpec{{Flags: command.RO | command.Access, Index: 2, Step: 1, Counted: true, First: 1, Notes: worstRO}},
		}, run: (*session).eval},
		{Command: command.Command{
			Name: "FCALL", Group: "scripting", Since: "7.0.0", Complexity: "Depends on the script that is executed.",
			Syntax:  "function numkeys [key [key ...]] [arg [arg ...]]",
			Summary: "Runs a function.",
			Flags:   command.NoScript | command.Stale | command.SkipMonitor | command.NoMandatoryKeys,
			Keys:    []command.KeySpec{{Flags: command.RW | command.Access | command.Update, Index: 2, Step: 1, Counted: true, First: 1, Notes: worstRW}},
		}, run: (*session).fcall},
		{Command: command.Command{
			Name: "FCALL_RO", Group: "scripting", Since: "7.0.0", Complexity: "Depends on the script that is executed.",
			Syntax:  "function numkeys [key [key ...]] [arg [arg ...]]",
			Summary: "Runs a function without allowing writes.",
			Flags:   command.Read | command.NoScript | command.Stale | command.SkipMonitor | command.NoMandatoryKeys,
			Keys:    []command.KeySpec{{Flags: command.RO | command.Access, Index: 2, Step: 1, Counted: true, First: 1, Notes: worstRO}},
		}, run: (*session).fcall},
	}
}

// fcall is FCALL and FCALL_RO.
func (s *session) fcall(c *engine.Call) {
	f := s.srv.scripts.Function(c.Args[1])
	if f == nil {
		s.runNoScript(c, errNoFunction)
		return
	}
	keys, argv, err := split(c)
	if err == protocol.ErrNotInteger {
		err = errBadKeys
	}
	if err != nil {
		s.runNoScript(c, err)
		return
	}
	h := s.host(c)
	defer h.release()
	h.keys, h.argv, h.function = keys, argv, f
	h.runLocked(f.Flags)
}
