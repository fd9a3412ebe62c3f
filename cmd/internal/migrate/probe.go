package migrate

import (
	"fmt"
	"slices"
	"strings"

	"github.com/cachedserver/cached/internal/errcode"
	"github.com/cachedserver/cached/internal/retention"
	"github.com/cachedserver/cached/protocol"
)

// probeKey is the key that probes name. It is never created. Only a user who may access all keys
// is likely to have a pattern that matches it.
const probeKey = "\x01cached-migrate-probe"

// probe is a call that shows whether a server accepts a command, and that changes nothing.
type probe struct {
	words []string

	// rejection is the code of the error with which the command itself rejects the arguments. It is
	// set for commands that are not allowed in a transaction and have no harmless valid call.
	rejection string

	withoutIt string // what happens if the command is refused; "": the migration cannot run
	mayLack   bool   // an unknown command is not a problem
	category  string // an ACL rule that permits this and similar commands
}

// probes returns one probe per call. KEY stands for probeKey.
func probes(calls ...string) (list []probe) {
	for _, call := range calls {
		list = append(list, newProbe(call))
	}
	return list
}

func newProbe(call string) probe {
	return probe{words: strings.Fields(strings.ReplaceAll(call, "KEY", probeKey))}
}

// optional makes a refusal a warning, unless the command is needed.
func (p probe) optional(needed bool, withoutIt string) probe {
	if !needed {
		p.withoutIt = withoutIt
	}
	return p
}

func (p probe) name() string {
	if p.words[0] == "MEMORY" || p.words[0] == "COMMAND" || p.words[0] == "XGROUP" {
		return p.words[0] + " " + p.words[1]
	}
	return commandName(p.words)
}

// rule returns the ACL rule that permits the command.
func (p probe) rule() string { return "+" + strings.ToLower(strings.ReplaceAll(p.name(), " ", "|")) }

// inspection collects the results of the probes of one server.
type inspection struct {
	node
	side string // "source" or "target"

	retention *retention.Settings // nil if the server was not probed

	denied, rules []string // commands that the user may not run, and the ACL rules that permit them
	keysDenied    bool
	unknown       []string // commands
	other         []string // sentences
	warnings      []string
}

// run sends probes that are harmless when they are executed.
func (in *inspection) run(list ...probe) error {
	return in.send(list, func(p probe, reply string) bool {
		return errcode.Has(reply, "MOVED", "ASK", p.rejection)
	})
}

// queue sends probes in a transaction that is never executed. A server checks that a command exists
// and is permitted when it queues the command.
func (in *inspection) queue(list ...probe) error {
	defer in.close() // discards the transaction, even if the user may not run DISCARD
	if r, err := in.do("MULTI"); isReply(err) && !isTransient(string(r.Str)) {
		in.record(newProbe("MULTI"), replyError(r).Error())
		return nil
	} else if err != nil {
		return err
	}
	return in.send(list, func(_ probe, reply string) bool { return !isDenial(reply) && !isUnknown(reply) })
}

// send records the error replies that accepted does not excuse.
func (in *inspection) send(list []probe, accepted func(p probe, reply string) bool) error {
	var b batch
	for _, p := range list {
		b.add(p.words...)
	}
	return in.pipeline(&b, func(i int, r protocol.Reply) error {
		switch err := replyError(r); {
		case err == nil || accepted(list[i], err.Error()):
		case isTransient(err.Error()):
			return fmt.Errorf("%s rejected %s: %w", in.addr, list[i].name(), err)
		default:
			in.record(list[i], err.Error())
		}
		return nil
	})
}

func isDenial(reply string) bool { return strings.HasPrefix(reply, "NOPERM") }

func isUnknown(reply string) bool {
	reply = strings.ToLower(reply)
	return errcode.Has(reply, errcode.UnknownCommand, errcode.UnknownSubcommand)
}

func (in *inspection) record(p probe, reply string) {
	switch {
	case isDenial(reply) && !errcode.Has(reply, errcode.CommandDenied):
		in.keysDenied = true
	case isUnknown(reply) && p.mayLack:
	case p.withoutIt != "" && isDenial(reply):
		in.warn("does not let the user run %s (ACL rule %s). %s", p.name(), p.rule(), p.withoutIt)
	case p.withoutIt != "":
		in.warn("does not offer %s. %s", p.name(), p.withoutIt)
	case isDenial(reply) && p.category != "":
		in.denied, in.rules = withNew(in.denied, []string{p.name()}), withNew(in.rules, []string{p.category})
	case isDenial(reply):
		in.denied, in.rules = withNew(in.denied, []string{p.name()}), withNew(in.rules, []string{p.rule()})
	case isUnknown(reply):
		in.unknown = withNew(in.unknown, []string{p.name()})
	default:
		in.other = append(in.other, fmt.Sprintf("It rejected %s: %s", p.name(), reply))
	}
}

func (in *inspection) warn(format string, args ...any) {
	in.warnings = append(in.warnings, fmt.Sprintf(format, args...))
}

// problems returns one sentence for each kind of obstacle.
func (in *inspection) problems() (lines []string) {
	rules := in.rules
	if len(in.denied) > 0 {
		lines = append(lines, fmt.Sprintf("The user may not run %s.", abbreviate(in.denied)))
	}
	if in.keysDenied {
		lines, rules = append(lines, "The user may not access all keys."), append([]string{"~*"}, rules...)
	}
	if len(rules) > 0 {
		lines = append(lines, "Add these ACL rules to the user: "+strings.Join(rules, " "))
	}
	if len(in.unknown) > 0 {
		lines = append(lines, fmt.Sprintf("These commands are renamed, disabled or too new for the server: %s.", abbreviate(in.unknown)))
	}
	return append(lines, in.other...)
}

// refuses reports whether a required command was refused.
func (in *inspection) refuses(name string) bool {
	return slices.Contains(in.denied, name) || slices.Contains(in.unknown, name) ||
		slices.ContainsFunc(in.other, func(line string) bool { return strings.HasPrefix(line, "It rejected "+name+":") })
}

func abbreviate(names []string) string {
	const shown = 20
	if len(names) <= shown {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more commands", strings.Join(names[:shown], ", "), len(names)-shown)
}
