package scripting

import (
	"bytes"
	"errors"
	"strings"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/internal/argv"
	"github.com/cachedserver/cached/server/rdb"
	"github.com/cachedserver/cached/server/script"
)

func functionCommand() admin.Command[Handler] {
	return admin.Command[Handler]{Command: command.Command{
		Name: "FUNCTION", Group: "scripting", Since: "7.0.0", Complexity: "Depends on subcommand.",
		Summary: "Manages libraries of Lua functions.",
	}, Subcommands: []admin.Command[Handler]{
		{Command: command.Command{
			Name: "DELETE", Group: "scripting", Since: "7.0.0", Complexity: "O(1)",
			Syntax:  "library-name",
			Summary: "Deletes a library.",
			Flags:   command.Write | command.NoScript | command.Unbounded, Tips: []string{admin.TipAllShards, admin.TipAllSucceeded},
		}, Run: Handler.functionDelete},
		{Command: command.Command{
			Name: "DUMP", Group: "scripting", Since: "7.0.0", Complexity: "O(N) where N is the number of functions",
			Summary: "Serializes all libraries for FUNCTION RESTORE.",
			Flags:   command.NoScript,
		}, Run: Handler.functionDump},
		{Command: command.Command{
			Name: "FLUSH", Group: "scripting", Since: "7.0.0", Complexity: "O(N) where N is the number of functions",
			Syntax:  "[ASYNC | SYNC]",
			Summary: "Deletes all libraries.",
			Flags:   command.Write | command.NoScript | command.Unbounded, Tips: []string{admin.TipAllShards, admin.TipAllSucceeded},
		}, Run: Handler.functionFlush},
		{Command: command.Command{
			Name: "KILL", Group: "scripting", Since: "7.0.0", Complexity: "O(1)",
			Summary: "Stops the running function, unless it has already written data.",
			Flags:   command.NoScript | command.AllowBusy, Tips: []string{admin.TipAllShards, "response_policy:one_succeeded"},
		}, Run: Handler.functionKill},
		{Command: command.Command{
			Name: "LIST", Group: "scripting", Since: "7.0.0", Complexity: "O(N) where N is the number of functions",
			Syntax:  "[LIBRARYNAME library-name-pattern] [WITHCODE]",
			Summary: "Lists libraries and their functions.",
			Flags:   command.NoScript, Tips: []string{admin.TipVariesOrder},
		}, Run: Handler.functionList},
		{Command: command.Command{
			Name: "LOAD", Group: "scripting", Since: "7.0.0", Complexity: "O(1), excluding compilation",
			Syntax:  "[REPLACE] function-code",
			Summary: "Loads a library from its source code.",
			Flags:   command.Write | command.DenyOOM | command.NoScript | command.Unbounded, Tips: []string{admin.TipAllShards, admin.TipAllSucceeded},
		}, Run: Handler.functionLoad},
		{Command: command.Command{
			Name: "RESTORE", Group: "scripting", Since: "7.0.0", Complexity: "O(N) where N is the number of functions",
			Syntax:  "serialized-value [policy: FLUSH | APPEND | REPLACE]",
			Summary: "Loads libraries from the output of FUNCTION DUMP.",
			Flags:   command.Write | command.DenyOOM | command.NoScript | command.Unbounded, Tips: []string{admin.TipAllShards, admin.TipAllSucceeded},
		}, Run: Handler.functionRestore},
		{Command: command.Command{
			Name: "STATS", Group: "scripting", Since: "7.0.0", Complexity: "O(1)",
			Summary: "Reports the running function and the number of loaded functions.",
			Flags:   command.NoScript | command.AllowBusy, Tips: []string{admin.TipVaries, admin.TipAllShards, admin.TipSpecial},
		}, Run: Handler.functionStats},
	}}
}

// defaultMode returns the mode of FUNCTION LOAD and FUNCTION RESTORE without REPLACE. A cluster client sends
// them to every master, and all but the first master already have the libraries.
func (h Handler) defaultMode() script.Mode {
	if h.Conn.OnClusterPort() {
		return script.Ensure
	}
	return script.Append
}

func (h Handler) functionLoad(c *engine.Call) {
	mode, last := h.defaultMode(), len(c.Args)-1
	for _, option := range c.Args[2:last] {
		if !argv.Is(option, "REPLACE") {
			c.Out.Error(errFunctionOption(option))
			return
		}
		mode = script.Replace
	}
	scope, name := h.Conn.Scope(), ""
	code, err := script.StoredCode(scope, string(c.Args[last]))
	if err == nil {
		err = h.checkSize([]string{code}, false)
	}
	if err == nil {
		name, err = h.Catalog.LoadLibrary(code, mode)
	}
	if err != nil {
		c.Out.Error(err)
		return
	}
	c.Out.BulkString(strings.TrimPrefix(name, scope.Name+"/"))
}

func (h Handler) functionDelete(c *engine.Call) {
	if err := h.Catalog.DeleteLibrary(string(h.Conn.Scope().Function(c.Args[2])), h.Conn.OnClusterPort()); err != nil {
		c.Out.Error(err)
		return
	}
	c.Out.OK()
}

func (h Handler) functionFlush(c *engine.Call) {
	if len(c.Args) > 3 {
		c.Out.Error(admin.ErrSubcommand(c))
		return
	}
	if !validFlushMode(c) {
		c.Out.Error(errFuncFlushMode)
		return
	}
	if err := h.restore(nil, script.Append, true); err != nil {
		c.Out.Error(err)
		return
	}
	c.Out.OK()
}

func (h Handler) functionKill(c *engine.Call) { h.kill(c, true) }

func (h Handler) functionList(c *engine.Call) {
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
	for _, lib := range h.Scheduler.LibrariesIn(h.Conn.Scope()) {
		if pattern == nil || command.Match(pattern, []byte(lib.Name), true) {
			writeLibrary(c.Out, lib, withCode)
			n++
		}
	}
	c.Out.FillArray(mark, n)
}

func writeLibrary(out *protocol.Writer, lib *script.Library, withCode bool) {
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

func (h Handler) functionStats(c *engine.Call) {
	out := c.Out
	out.Map(2)
	out.BulkString("running_script")
	if r := h.Scheduler.runningFunction(); r == nil {
		out.Null()
	} else {
		out.Map(3)
		out.BulkString("name")
		out.BulkString(r.Name)
		out.BulkString("command")
		out.Array(len(r.Args))
		for _, a := range r.Args {
			out.Bulk(a)
		}
		out.BulkString("duration_ms")
		out.Int(time.Since(r.began).Milliseconds())
	}
	libs := h.Scheduler.Libraries()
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

// FUNCTION DUMP is an RDB file without its header and trailer, sealed like the output of DUMP.
const (
	rdbHead    = 9
	rdbTail    = 9
	rdbVersion = 10
)

func (h Handler) functionDump(c *engine.Call) {
	payload, err := DumpLibraries(h.Scheduler.LibrariesIn(h.Conn.Scope()))
	if err != nil {
		c.Out.Error(protocol.ErrInternalPanic)
		return
	}
	c.Out.Bulk(payload)
}

// DumpLibraries returns a payload for FUNCTION RESTORE.
func DumpLibraries(libraries []*script.Library) ([]byte, error) {
	var file bytes.Buffer
	w := rdb.NewWriter(&file, rdb.Options{})
	for _, lib := range libraries {
		w.Function([]byte(lib.Code))
	}
	if err := w.Close(); err != nil {
		return nil, err
	}
	b := file.Bytes()
	return rdb.Seal(bytes.Clone(b[rdbHead:len(b)-rdbTail]), rdbVersion), nil
}

func (h Handler) functionRestore(c *engine.Call) {
	if len(c.Args) > 4 {
		c.Out.Error(admin.ErrSubcommand(c))
		return
	}
	mode, flush := h.defaultMode(), false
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
	codes, err := rdb.Functions(c.Args[2])
	if errors.Is(err, rdb.ErrNotFunction) {
		c.Out.Error(errNotFunction)
		return
	} else if err != nil {
		c.Out.Error(command.ErrPayload)
		return
	}
	if err := h.restore(codes, mode, flush); err != nil {
		c.Out.Error(err)
		return
	}
	c.Out.OK()
}

// restore is Catalog.RestoreLibraries within the user's namespace.
func (h Handler) restore(codes []string, mode script.Mode, flush bool) (err error) {
	scope := h.Conn.Scope()
	for i, code := range codes {
		if codes[i], err = script.StoredCode(scope, code); err != nil {
			return err
		}
	}
	if err := h.checkSize(codes, flush); err != nil {
		return err
	}
	if flush && !scope.All {
		return h.Catalog.ReplaceLibraries(scope.Name, codes)
	}
	return h.Catalog.RestoreLibraries(codes, mode, flush)
}

// maxNamespaceCode limits the bytes of source code in the libraries of one namespace.
const maxNamespaceCode = 1 << 20

// checkSize refuses new libraries that would exceed maxNamespaceCode. With flush, they replace the existing ones.
func (h Handler) checkSize(codes []string, flush bool) error {
	scope, bytes := h.Conn.Scope(), 0
	if scope.Name == "" {
		return nil
	}

	// The first line has the name, so it shows which libraries would be replaced.
	replaced := map[string]bool{}
	for _, code := range codes {
		header, _, _ := strings.Cut(code, "\n")
		replaced[header] = true
		bytes += len(code)
	}
	for _, lib := range h.Scheduler.Libraries() {
		header, _, _ := strings.Cut(lib.Code, "\n")
		if lib.Namespace == scope.Name && !flush && !replaced[header] {
			bytes += len(lib.Code)
		}
	}

	if bytes > maxNamespaceCode {
		return errNamespaceCode
	}
	return nil
}
