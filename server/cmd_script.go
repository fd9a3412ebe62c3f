package server

import (
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/internal/argv"
)

// What COMMAND INFO says of the keys of scripts.
const (
	worstRW = "A script may read or modify any key that is passed to it"
	worstRO = "A read-only script may read any key that is passed to it"
)

// scriptingCommands run Lua and keep scripts.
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
		functionCommand(),
		scriptCommand(),
	}
}

func scriptCommand() local {
	return local{Command: command.Command{
		Name: "SCRIPT", Group: "scripting", Since: "2.6.0", Complexity: "Depends on subcommand.",
		Summary: "Manages Lua scripts.",
	}, sub: []local{
		{Command: command.Command{
			Name: "DEBUG", Group: "scripting", Since: "3.2.0", Complexity: "O(1)",
			Syntax:  "<YES | SYNC | NO>",
			Summary: "Accepts only NO, because this server has no script debugger.",
			Flags:   command.NoScript,
		}, run: (*session).scriptDebug},
		{Command: command.Command{
			Name: "EXISTS", Group: "scripting", Since: "2.6.0",
			Complexity: "O(N) where N is the number of scripts",
			Syntax:     "sha1 [sha1 ...]",
			Summary:    "Checks which of the given scripts are loaded.",
			Flags:      command.NoScript, Tips: []string{admin.TipAllShards, "response_policy:agg_logical_and"},
		}, run: (*session).scriptExists},
		{Command: command.Command{
			Name: "FLUSH", Group: "scripting", Since: "2.6.0", Complexity: "O(N) where N is the number of loaded scripts",
			Syntax:  "[ASYNC | SYNC]",
			Summary: "Unloads all scripts.",
			Flags:   command.NoScript | command.Unbounded, Tips: []string{admin.TipAllNodes, admin.TipAllSucceeded},
		}, run: (*session).scriptFlush},
		{Command: command.Command{
			Name: "KILL", Group: "scripting", Since: "2.6.0", Complexity: "O(1)",
			Summary: "Stops the running script, unless it has already written data.",
			Flags:   command.NoScript | command.AllowBusy, Tips: []string{admin.TipAllShards, "response_policy:one_succeeded"},
		}, run: (*session).scriptKill},
		{Command: command.Command{
			Name: "LOAD", Group: "scripting", Since: "2.6.0", Complexity: "O(N) where N is the length of the script",
			Syntax:  "script",
			Summary: "Loads a script and returns its SHA1 hash.",
			Flags:   command.NoScript | command.Stale | command.Unbounded, Tips: []string{admin.TipAllNodes, admin.TipAllSucceeded},
		}, run: (*session).scriptLoad},
		{Command: command.Command{
			Name: "SHOW", Group: "scripting", Since: "8.0.0", Family: command.Valkey, Complexity: "O(1)",
			Syntax:  "sha1",
			Summary: "Returns the source code of a loaded script.",
			Flags:   command.NoScript | command.Stale,
			Recent:  func([][]byte) uint32 { return command.Release3 },
		}, run: (*session).scriptShow},
	}}
}

func (s *session) scriptShow(c *engine.Call) {
	known := s.findScript(c.Args[2])
	if known == nil {
		c.Out.Error(errNoSuchScript)
		return
	}
	c.Out.Bulk([]byte(known.Body))
}

func (s *session) scriptExists(c *engine.Call) {
	c.Out.Array(len(c.Args) - 2)
	for _, sha := range c.Args[2:] {
		if s.findScript(sha) != nil {
			c.Out.Int(1)
			continue
		}
		c.Out.Int(0)
	}
}

func (s *session) scriptFlush(c *engine.Call) {
	if !flushMode(c) {
		c.Out.Error(errFlushMode)
		return
	}
	if s.remote != nil {
		s.remote.scripts = nil
	}
	if err := s.srv.shared.FlushScripts(); err != nil {
		c.Out.Error(err)
		return
	}
	c.Out.OK()
}

// flushMode checks ASYNC or SYNC, which are one here: forgetting takes no time.
func flushMode(c *engine.Call) bool {
	return len(c.Args) == 2 || len(c.Args) == 3 && (argv.Is(c.Args[2], "ASYNC") || argv.Is(c.Args[2], "SYNC"))
}

func (s *session) scriptLoad(c *engine.Call) {
	sha, err := s.srv.shared.LoadScript(string(c.Args[2]))
	if err != nil {
		c.Out.Error(err)
		return
	}
	c.Out.BulkString(sha)
}

func (s *session) scriptKill(c *engine.Call) { s.killRunning(c, false) }

func (s *session) killRunning(c *engine.Call, function bool) {
	err := s.srv.scripts.kill(function)
	if err == nil || s.execTx != nil || !s.srv.member.HasPeers() {
		killed(c.Out, err)
		return
	}
	s.putAside(c, func(out *protocol.Writer, _ func() bool) { killed(out, s.srv.killElsewhere(function, err)) })
}

func killed(out *protocol.Writer, err error) {
	if err != nil {
		out.Error(err)
		return
	}
	out.OK()
}

func (s *session) scriptDebug(c *engine.Call) {
	switch mode := c.Args[2]; {
	case argv.Is(mode, "NO"):
		c.Out.OK()
	case argv.Is(mode, "YES"), argv.Is(mode, "SYNC"):
		c.Out.Error(errScriptDebug)
	default:
		c.Out.Error(errScriptDebugMode)
	}
}
