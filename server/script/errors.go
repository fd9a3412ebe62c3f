package script

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/script/lua"
)

// Why a run was ended from outside. The texts are what its caller reads.
var (
	errKilled  = errors.New("Script killed by user with SCRIPT KILL...")
	errSteps   = errors.New("Script exceeded the Lua instruction limit (check for an endless loop)")
	errTime    = errors.New("Script exceeded busy-reply-threshold, and was stopped because other applications share this server")
	errUnwound = errors.New("the script will run again with more memory")
	errMemory  = errors.New("not enough memory")
)

// Texts of redis.call and its kin, in Redis's words.
const (
	textUnknown  = "Unknown Redis command called from script"
	textArity    = "Wrong number of args calling Redis command from script"
	textNoScript = "This Redis command is not allowed from script"
	textNoArgs   = "Please specify at least one argument for this redis lib call"
	textArgType  = "Lua redis lib command arguments must be strings or integers"
	textReadOnly = "Write commands are not allowed from read-only scripts."
	textOOM      = "OOM command not allowed when used memory > 'maxmemory'."
)

// code is the prefix of errors that have none of their own.
const code = "ERR" + " "

// coded gives an error text a code.
func coded(text string) protocol.Error { return protocol.Error(code + text) }

// failure is a script's error on its way to the client.
type failure struct {
	text string // with code
	line string // where it was raised, if known
}

// failureOf reads the error that a script ended with.
func failureOf(err *lua.Error) failure {
	f := failure{}
	if err.Line > 0 {
		f.line = strconv.Itoa(err.Line)
	}
	if t := err.Value.Table(); t != nil {
		f.ofTable(t)
	} else {
		f.text = code + err.Value.Show()
	}
	return f
}

func (f *failure) ofTable(t *lua.Table) {
	f.text = code + "unknown error"
	if s, ok := t.GetString("err").Str(); ok {
		f.text = s
	}
	if line, ok := t.GetString("line").Str(); ok {
		f.line = line
	}
}

// where adds to an error where it came from, as Redis does.
func (f failure) where(what, source string) string {
	if f.line == "" {
		return fmt.Sprintf("%s script: %s, on @%s:1.", f.text, what, source)
	}
	return fmt.Sprintf("%s script: %s, on @%s:%s.", f.text, what, source, f.line)
}

// Texts about scripts as a whole.
const (
	textReplyTooLong = code + "script result exceeds the reply size limit"
	textCompile      = code + "Error compiling script (new function): %s"
	textShebang      = code + "Invalid script shebang"
	textBadEngine    = code + "Invalid engine in script shebang"
	textEngine       = code + "Unexpected engine in script shebang: %s"
	textOption       = code + "Unknown lua shebang option: %s"
	textFlag         = code + "Unexpected flag in script shebang: %s"
)

// Texts about libraries of functions.
const (
	textNoMetadata     = code + "Missing library metadata"
	textBadMetadata    = code + "Invalid library metadata"
	textMetadata       = code + "Invalid metadata value given: %s"
	textTwoNames       = code + "Invalid metadata value, name argument was given multiple times"
	textNoName         = code + "Library name was not given"
	textName           = code + "Library names can only contain letters, numbers, or underscores(_) and must be at least one character long"
	textNoEngine       = code + "Engine '%s' not found"
	textCompileLibrary = code + "Error compiling function: %s"
	textRegister       = code + "Error registering functions: %s"
	textNoFunctions    = code + "No functions registered"
	textLibraryExists  = code + "Library '%s' already exists"
	textRestoreExists  = code + "Library %s already exists"
	textFunctionExists = code + "Function %s already exists"
	textLoadTimeout    = "FUNCTION LOAD timeout"
)
