package server

import (
	"bytes"
	"io"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/internal/argv"
	"github.com/cachedserver/cached/server/rdb"
	"github.com/cachedserver/cached/server/script"
)

// functionCommand is FUNCTION: libraries of functions are kept until they are
// deleted.
func functionCommand() local {
	return local{Command: command.Command{
		Name: "FUNCTION", Group: "scripting", Since: "7.0.0", Complexity: "Depends on subcommand.",
		Summary: "Manages libraries of Lua functions.",
	}, sub: []local{
		{Command: command.Command{
			Name: "DELETE", Group: "scripting", Since: "7.0.0", Complexity: "O(1)",
			Syntax:  "library-name",
			Summary: "Deletes a library.",
			Flags:   command.Write | command.NoScript | command.Unbounded, Tips: []string{admin.TipAllShards, admin.TipAllSucceeded},
		}, run: (*session).functionDelete},
		{Command: command.Command{
			Name: "DUMP", Group: "scripting", Since: "7.0.0", Complexity: "O(N) where N is the number of functions",
			Summary: "Serializes all libraries for FUNCTION RESTORE.",
			Flags:   command.NoScript,
		}, run: (*session).functionDump},
		{Command: command.Command{
			Name: "FLUSH", Group: "scripting", Since: "7.0.0", Complexity: "O(N) where N is the number of functions",
			Syntax:  "[ASYNC | SYNC]",
			Summary: "Deletes all libraries.",
			Flags:   command.Write | command.NoScript | command.Unbounded, Tips: []string{admin.TipAllShards, admin.TipAllSucceeded},
		}, run: (*session).functionFlush},
		{Command: command.Command{
			Name: "KILL", Group: "scripting", Since: "7.0.0", Complexity: "O(1)",
			Summary: "Stops the running function, unless it has already written data.",
			Flags:   command.NoScript | command.AllowBusy, Tips: []string{admin.TipAllShards, "response_policy:one_succeeded"},
		}, run: (*session).functionKill},
		{Command: command.Command{
			Name: "LIST", Group: "scripting", Since: "7.0.0", Complexity: "O(N) where N is the number of functions",
			Syntax:  "[LIBRARYNAME library-name-pattern] [WITHCODE]",
			Summary: "Lists libraries and their functions.",
			Flags:   command.NoScript, Tips: []string{admin.TipVariesOrder},
		}, run: (*session).functionList},
		{Command: command.Command{
			Name: "LOAD", Group: "scripting", Since: "7.0.0", Complexity: "O(1), excluding compilation",
			Syntax:  "[REPLACE] function-code",
			Summary: "Loads a library from its source code.",
			Flags:   command.Write | command.DenyOOM | command.NoScript | command.Unbounded, Tips: []string{admin.TipAllShards, admin.TipAllSucceeded},
		}, run: (*session).functionLoad},
		{Command: command.Command{
			Name: "RESTORE", Group: "scripting", Since: "7.0.0", Complexity: "O(N) where N is the number of functions",
			Syntax:  "serialized-value [policy: FLUSH | APPEND | REPLACE]",
			Summary: "Loads libraries from the output of FUNCTION DUMP.",
			Flags:   command.Write | command.DenyOOM | command.NoScript | command.Unbounded, Tips: []string{admin.TipAllShards, admin.TipAllSucceeded},
		}, run: (*session).functionRestore},
		{Command: command.Command{
			Name: "STATS", Group: "scripting", Since: "7.0.0", Complexity: "O(1)",
			Summary: "Reports the running function and the number of loaded functions.",
			Flags:   command.NoScript | command.AllowBusy, Tips: []string{admin.TipVaries, admin.TipAllShards, admin.TipSpecial},
		}, run: (*session).functionStats},
	}}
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

func (s *session) functionLoad(c *engine.Call) {
	mode, last := script.Append, len(c.Args)-1
	for _, option := range c.Args[2:last] {
		if !argv.Is(option, "REPLACE") {
			c.Out.Error(errFunctionOption(option))
			return
		}
		mode = script.Replace
	}
	name, err := s.srv.shared.LoadLibrary(string(c.Args[last]), mode)
	if err != nil {
		c.Out.Error(err)
		return
	}
	c.Out.BulkString(name)
}

func (s *session) functionDelete(c *engine.Call) {
	if err := s.srv.shared.DeleteLibrary(string(c.Args[2])); err != nil {
		c.Out.Error(err)
		return
	}
	c.Out.OK()
}

func (s *session) functionFlush(c *engine.Call) {
	if len(c.Args) > 3 {
		c.Out.Error(admin.ErrSubcommand(c))
		return
	}
	if !flushMode(c) {
		c.Out.Error(errFuncFlushMode)
		return
	}
	if err := s.srv.shared.RestoreLibraries(nil, script.Append, true); err != nil {
		c.Out.Error(err)
		return
	}
	c.Out.OK()
}

func (s *session) functionKill(c *engine.Call) { s.killRunning(c, true) }

func (s *session) functionList(c *engine.Call) {
	var pattern []byte
	withCode := false
	for i := 2; i < len(c.Args); i++ {
		switch word := c.Args[i]; {
		case argv.Is(word, "WITHCODE") && !withCode:
			withCode = true
		case argv.Is(word, "LIBRARYNAME") && pattern == nil:
			if i++; i == len(c.Args) {
				c.Out.Error(errNoLibraryName)
				return
			}
			pattern = c.Args[i]
		default:
			c.Out.Error(errFunctionArgument(word))
			return
		}
	}
	mark, n := c.Out.Deferred(), 0
	for _, lib := range s.srv.scripts.Libraries() {
		if pattern == nil || command.Match(pattern, []byte(lib.Name), true) {
			describe(c.Out, lib, withCode)
			n++
		}
	}
	c.Out.FillArray(mark, n)
}

func describe(out *protocol.Writer, lib *script.Library, withCode bool) {
	n := 3
	if withCode {
		n = 4
	}
	out.Map(n)
	out.BulkString("library_name")
	out.BulkString(lib.Name)
	out.BulkString("engine")
	out.BulkString("LUA")
	out.BulkString("functions")
	out.Array(len(lib.Functions))
	for _, f := range lib.Functions {
		out.Map(3)
		out.BulkString("name")
		out.BulkString(f.Name)
		out.BulkString("description")
		if f.Described {
			out.BulkString(f.Description)
		} else {
			out.Null()
		}
		out.BulkString("flags")
		names := f.Flags.Names()
		out.Set(len(names))
		for _, name := range names {
			out.Simple(name)
		}
	}
	if withCode {
		out.BulkString("library_code")
		out.BulkString(lib.Code)
	}
}

func (s *session) functionStats(c *engine.Call) {
	out := c.Out
	out.Map(2)
	out.BulkString("running_script")
	if r := s.srv.scripts.running(); r == nil {
		out.Null()
	} else {
		out.Map(3)
		out.BulkString("name")
		out.BulkString(r.name)
		out.BulkString("command")
		out.Array(len(r.args))
		for _, a := range r.args {
			out.Bulk(a)
		}
		out.BulkString("duration_ms")
		out.Int(time.Since(r.began).Milliseconds())
	}
	libs := s.srv.scripts.Libraries()
	functions := 0
	for _, lib := range libs {
		functions += len(lib.Functions)
	}
	out.BulkString("engines")
	out.Map(1)
	out.BulkString("LUA")
	out.Map(2)
	out.BulkString("libraries_count")
	out.Int(int64(len(libs)))
	out.BulkString("functions_count")
	out.Int(int64(functions))
}

// running is the function that runs, if one does. What it returns is read only.
func (sc *scripting) running() *running {
	sc.mu.Lock()
	defer sc.mu.Unlock()
	for r := range sc.runs {
		if r.function {
			return r
		}
	}
	return nil
}

// An RDB file has nine bytes before what it holds, and nine behind.
const (
	rdbHead    = 9
	rdbTail    = 9
	rdbVersion = 10
)

func (s *session) functionDump(c *engine.Call) {
	var file bytes.Buffer
	w := rdb.NewWriter(&file, rdb.Options{})
	for _, lib := range s.srv.scripts.Libraries() {
		w.Function([]byte(lib.Code))
	}
	if err := w.Close(); err != nil {
		c.Out.Error(protocol.ErrInternalPanic)
		return
	}
	b := file.Bytes()
	c.Out.Bulk(rdb.Seal(bytes.Clone(b[rdbHead:len(b)-rdbTail]), rdbVersion))
}

func (s *session) functionRestore(c *engine.Call) {
	if len(c.Args) > 4 {
		c.Out.Error(admin.ErrSubcommand(c))
		return
	}
	mode, flush := script.Append, false
	if len(c.Args) > 3 {
		switch policy := c.Args[3]; {
		case argv.Is(policy, "FLUSH"):
			flush = true
		case argv.Is(policy, "REPLACE"):
			mode = script.Replace
		case !argv.Is(policy, "APPEND"):
			c.Out.Error(errRestorePolicy)
			return
		}
	}
	codes, err := libraries(c.Args[2])
	if err != nil {
		c.Out.Error(err)
		return
	}
	if err := s.srv.shared.RestoreLibraries(codes, mode, flush); err != nil {
		c.Out.Error(err)
		return
	}
	c.Out.OK()
}

// libraries reads the texts in what FUNCTION DUMP returned.
func libraries(payload []byte) (codes []string, err error) {
	var p rdb.Payload
	if len(payload) != 10 { // no libraries: a footer alone
		if p, err = rdb.Open(payload); err != nil {
			return nil, command.ErrPayload
		}
	}
	file := append([]byte("REDIS0010"), p.Body...)
	file = append(append(file, 0xff), make([]byte, 8)...)
	r, err := rdb.NewReader(bytes.NewReader(file), rdb.Limits{})
	for err == nil {
		var e *rdb.Entry
		if e, err = r.Next(); err == nil {
			if e.Function == nil {
				return nil, errNotFunction
			}
			codes = append(codes, string(e.Function))
		}
	}
	if err != io.EOF {
		return nil, command.ErrPayload
	}
	return codes, nil
}
