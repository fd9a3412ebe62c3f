package script

import (
	"crypto/sha1"
	"encoding/hex"
	"slices"
	"strconv"
	"strings"
	"unsafe"

	"github.com/cachedserver/cached/internal/bufpool"
	"github.com/cachedserver/cached/server/script/lua"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
)

// Version is the Redis version that scripts are told.
const (
	Version       = "7.4.7"
	versionNumber = 7<<16 | 4<<8 | 7
)

// redisLib is the table redis, also called server. Each name has the version of its own.
func (vm *VM) redisLib(version string) *lua.Table {
	done := func(*lua.State) int { return 0 }
	t := define(functions{
		"call":        func(l *lua.State) int { return vm.command(l, false) },
		"pcall":       func(l *lua.State) int { return vm.command(l, true) },
		"error_reply": vm.errorReply, "status_reply": vm.statusReply, "sha1hex": vm.sha1hex, "log": vm.log,
		"setresp": vm.setResp, "set_repl": vm.setRepl, "acl_check_cmd": vm.aclCheck,
		"replicate_commands": func(l *lua.State) int { return l.Return(lua.True) },
		"breakpoint":         func(l *lua.State) int { return l.Return(lua.False) },
		"debug":              done,
	})
	for name, n := range map[string]int{
		"LOG_DEBUG": 0, "LOG_VERBOSE": 1, "LOG_NOTICE": 2, "LOG_WARNING": 3,
		"REPL_NONE": 0, "REPL_AOF": 1, "REPL_SLAVE": 2, "REPL_REPLICA": 2, "REPL_ALL": 3,
		"REDIS_VERSION_NUM": versionNumber,
	} {
		t.SetString(name, lua.Int(n))
	}
	t.SetString("REDIS_VERSION", lua.String(Version))
	t.SetString("SERVER_NAME", lua.String("cached"))
	t.SetString("SERVER_VERSION", lua.String(version))
	t.SetString("SERVER_VERSION_NUM", lua.Int(numberOf(version)))
	return t
}

// numberOf is a version as one number: a byte for each of its three parts.
func numberOf(version string) int {
	n := 0
	for part := range strings.SplitSeq(version, ".") {
		digits, _ := strconv.Atoi(part)
		n = n<<8 | digits
	}
	return n
}

// command is redis.call and redis.pcall.
func (vm *VM) command(l *lua.State, protected bool) int {
	text := vm.arguments(l)
	var cmd *command.Command
	if text == "" {
		cmd, text = vm.admit(l)
	}
	if text != "" {
		vm.run.Host.Refused(cmd, text)
		if !protected {
			return vm.raise(l, text)
		}
		return l.Return(vm.single("err", text))
	}
	v, failed := vm.execute(l, cmd)
	if failed && !protected {
		text, _ := v.Table().GetString("err").Str()
		return vm.raise(l, text)
	}
	return l.Return(v)
}

// sharedArgument is the length from which a string is passed to a command without being copied. Commands
// do not modify their arguments.
const sharedArgument = maxScratch / 4

// arguments gathers the command's arguments in vm.args; else it returns an error.
func (vm *VM) arguments(l *lua.State) string {
	n := l.Top()
	if n == 0 {
		return code + textNoArgs
	}
	vm.flat, vm.ends, vm.args = slices.Grow(vm.flat[:0], vm.argumentBytes(l)), vm.ends[:0], vm.args[:0]
	for i := 1; i <= n; i++ {
		v := l.Arg(i)
		if s, ok := v.Str(); ok {
			if len(s) < sharedArgument {
				vm.flat = append(vm.flat, s...)
			}
		} else if f, ok := v.Float(); ok {
			vm.flat = appendArgument(vm.flat, f)
		} else {
			return code + textArgType
		}
		vm.ends = append(vm.ends, len(vm.flat))
	}
	from := 0
	for i, end := range vm.ends {
		arg := vm.flat[from:end:end]
		if from == end {
			if s, _ := l.Arg(i + 1).Str(); s != "" {
				arg, vm.shared = unsafe.Slice(unsafe.StringData(s), len(s)), true
			}
		}
		vm.args, from = append(vm.args, arg), end
	}
	return ""
}

// argumentBytes returns the size of the string arguments that are about to be copied. It stops
// the script if all of them exceed its memory limit, which repeating one string does at no other cost.
func (vm *VM) argumentBytes(l *lua.State) (copied int) {
	size, longest := 0, 0
	for i := 1; i <= l.Top(); i++ {
		s, _ := l.Arg(i).Str()
		size, longest = size+len(s), max(longest, len(s))
		if len(s) < sharedArgument {
			copied += len(s)
		}
	}
	if int64(size-longest) > vm.run.Limits.Memory {
		l.Stop(vm.run.memoryLimit(vm.run.Limits.Memory))
	}
	return copied
}

// appendArgument is a number as commands get it: with all its digits.
func appendArgument(b []byte, f float64) []byte {
	if n := int64(f); float64(n) == f && n > -1<<53 && n < 1<<53 {
		return strconv.AppendInt(b, n, 10)
	}
	return protocol.AppendDouble(b, f)
}

// admit is the list of checks that a command of a script passes. Of a command that is
// refused it returns the row, too, if there is one.
func (vm *VM) admit(l *lua.State) (*command.Command, string) {
	cmd, err := vm.table.Resolve(vm.args)
	switch {
	case cmd == nil, err != nil && len(cmd.Subs()) > 0 && cmd.Run == nil:
		return nil, code + textUnknown
	case err != nil:
		return cmd, code + textArity
	case cmd.Is(command.NoScript) && !vm.run.Opened:
		return cmd, code + textNoScript
	case vm.run.ReadOnly && cmd.Flags&(command.Write|command.MayReplicate) != 0:
		return cmd, code + textReadOnly
	}
	if err := vm.run.Host.Refuse(cmd, vm.args); err != nil {
		return cmd, err.Error()
	}
	if cmd.Is(command.Write) && !vm.run.write() {
		l.Stop(errKilled)
	}
	return cmd, ""
}

// execute runs a command and reads its reply.
func (vm *VM) execute(l *lua.State, cmd *command.Command) (v lua.Value, failed bool) {
	vm.out.SetProto(vm.resp)
	l.Pay(20)
	vm.run.replyUnused = l.DiscardsResults()
	if vm.run.Host.Call(cmd, vm.args, &vm.out); vm.run.unwound() {
		vm.out.Reset(nil)
		l.Stop(errUnwound)
	}
	b, plain := vm.out.Bytes()
	pooled := !plain && !vm.budget.shares(vm.out.Len())
	if pooled {
		b = vm.out.AppendTo(bufpool.Get(vm.out.Len()))
		defer bufpool.Release(b)
	} else if !plain {
		b = vm.out.Drain()
	}
	vm.out.Reset(nil) // the script may be stopped while it reads b
	r := replyReader{vm: vm, b: b, shared: vm.budget.shares(len(b))}
	if !r.shared {
		l.Make(len(b))
	} else if err := vm.budget.adopt(int64(len(b))); err != nil {
		l.Stop(err)
	}
	v = r.value(0)
	failed = len(b) > 0 && b[0] == '-'
	if pooled || cap(b) > maxScratch {
		b = nil
	}
	vm.out.Reset(b[:0])
	return v, failed
}

// single is a table with one field.
func (vm *VM) single(field, s string) lua.Value {
	t := lua.NewTable(0, 1)
	t.SetString(field, lua.String(s))
	return lua.Of(t)
}

func (vm *VM) errorReply(l *lua.State) int {
	s, ok := l.Arg(1).Str()
	if !ok || l.Top() != 1 {
		return l.Return(vm.single("err", code+"wrong number or type of arguments"))
	}
	return l.Return(vm.single("err", errorText(s)))
}

// errorText gives an error without a code one, as Redis does: the first word is
// the code if there is another.
func errorText(s string) string {
	s = strings.TrimPrefix(s, "-")
	s = oneLine(s)
	if !strings.Contains(s, " ") {
		return code + s
	}
	return s
}

func (vm *VM) statusReply(l *lua.State) int {
	s, ok := l.Arg(1).Str()
	if !ok || l.Top() != 1 {
		return l.Return(vm.single("err", code+"wrong number or type of arguments"))
	}
	return l.Return(vm.single("ok", s))
}

func (vm *VM) sha1hex(l *lua.State) int {
	if l.Top() != 1 {
		return vm.raise(l, code+"wrong number of arguments")
	}
	s := l.Text(1)
	l.Pay(len(s) / 64)
	return l.Return(lua.String(digest(s)))
}

// digest is the name of a script: the SHA1 of its text in hexadecimal.
func digest(text string) string {
	sum := sha1.Sum([]byte(text))
	return hex.EncodeToString(sum[:])
}

func (vm *VM) log(l *lua.State) int {
	n := l.Top()
	if n < 2 {
		return vm.raise(l, code+"redis.log() requires two arguments or more.")
	}
	level, ok := l.Arg(1).Float()
	if !ok {
		return vm.raise(l, code+"First argument must be a number (log level).")
	}
	if level < 0 || level > 3 {
		return vm.raise(l, code+"Invalid debug level.")
	}
	vm.argumentBytes(l)
	var words []string
	for i := 2; i <= n; i++ {
		if s, ok := l.Arg(i).Text(); ok {
			words = append(words, s)
		}
	}
	vm.run.Host.Log(int(level), strings.Clone(strings.Join(words, " "))) // a single word may be borrowed
	return 0
}

func (vm *VM) setResp(l *lua.State) int {
	if l.Top() != 1 {
		return vm.raise(l, code+"redis.setresp() requires one argument.")
	}
	n, _ := l.Arg(1).ToNumber()
	if n != 2 && n != 3 {
		return vm.raise(l, code+"RESP version must be 2 or 3.")
	}
	vm.resp = int(n)
	return 0
}

func (vm *VM) setRepl(l *lua.State) int {
	if l.Top() != 1 {
		return vm.raise(l, code+"redis.set_repl() requires two arguments.")
	}
	n, _ := l.Arg(1).ToNumber()
	if n < 0 || n > 3 {
		return vm.raise(l, code+"Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.")
	}
	return 0
}

func (vm *VM) aclCheck(l *lua.State) int {
	if text := vm.arguments(l); text != "" {
		return vm.raise(l, text)
	}
	cmd, err := vm.table.Resolve(vm.args)
	if err != nil {
		return vm.raise(l, code+"Invalid command passed to redis.acl_check_cmd()")
	}
	return l.Return(lua.Bool(vm.run.Host.Allowed(cmd, vm.args)))
}
