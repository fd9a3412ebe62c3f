package client

import (
	"fmt"
	"strconv"
	"strings"
)

// Connections are shared and reused. A command that changes the state of one would affect
// some later calls and not others, so it is refused unless the same batch undoes the change.

// stateCommand describes a command that changes the state of its connection.
type stateCommand struct {
	advice string // what to use instead
	// restores reports whether the arguments set the state that the client's connections
	// start with. It is nil if the change cannot be undone.
	restores func(o *options, args []string) bool
}

const (
	adviceLogin       = "put the credentials in the URL, or pass WithCredentials to Dial"
	adviceReadFrom    = "pass WithReadFrom to Dial, or use ReadingFrom for one call"
	adviceNearCache   = "pass WithNearCache to Dial and set Policy.Near"
	adviceSubscribe   = "use Client.Subscribe, and break out of the message loop to unsubscribe"
	adviceTx          = "use Client.Tx and Tx.Queue, or send the whole block from WATCH or MULTI to EXEC in one Pipeline"
	adviceOtherClient = "use a tool with a connection of its own, such as redis-cli"
	adviceAutomatic   = "omit it, because the client manages this state itself"
)

// stateCommands is keyed by the name of a command, or by its name and subcommand.
// WATCH, MULTI and the commands that end them are handled by connState.apply.
var stateCommands = map[string]stateCommand{
	"SELECT": {"put the database in the URL, or pass WithDatabase to Dial", func(o *options, args []string) bool {
		return len(args) == 1 && args[0] == strconv.Itoa(o.db)
	}},
	"CLIENT SETNAME": {"pass WithName or WithCallName to Dial", func(o *options, args []string) bool {
		return len(args) == 1 && args[0] == o.name
	}},
	"CLIENT NO-EVICT": {"use one Pipeline that turns the option ON, runs your commands and turns the option OFF", switchesOff},
	"CLIENT NO-TOUCH": {"use one Pipeline that turns the option ON, runs your commands and turns the option OFF", switchesOff},

	"AUTH":  {advice: adviceLogin},
	"HELLO": {advice: "the client chooses the protocol; to log in or set a name, pass WithCredentials or WithName to Dial"},
	"RESET": {advice: "call Client.Close and Dial again"},
	"QUIT":  {advice: "use Client.Close"},

	"READONLY":           {advice: adviceReadFrom},
	"READWRITE":          {advice: adviceReadFrom},
	"CLIENT CONSISTENCY": {advice: adviceReadFrom},
	"CLIENT TRACKING":    {advice: adviceNearCache},
	"CLIENT CACHING":     {advice: adviceNearCache},
	"CLIENT SETINFO":     {advice: "to identify your application, pass WithName to Dial"},
	"CLIENT REPLY":       {advice: "the client needs every reply; to save round trips, use Client.Pipeline"},

	"ASKING":                     {advice: adviceAutomatic},
	"CLIENT CAPA":                {advice: adviceAutomatic},
	"CLIENT MAINT_NOTIFICATIONS": {advice: adviceAutomatic},

	"SUBSCRIBE":    {advice: adviceSubscribe},
	"PSUBSCRIBE":   {advice: adviceSubscribe},
	"SSUBSCRIBE":   {advice: adviceSubscribe},
	"UNSUBSCRIBE":  {advice: adviceSubscribe},
	"PUNSUBSCRIBE": {advice: adviceSubscribe},
	"SUNSUBSCRIBE": {advice: adviceSubscribe},

	"MONITOR":              {advice: adviceOtherClient},
	"SYNC":                 {advice: adviceOtherClient},
	"PSYNC":                {advice: adviceOtherClient},
	"REPLCONF":             {advice: adviceOtherClient},
	"SCRIPT DEBUG":         {advice: adviceOtherClient},
	"CLIENT IMPORT-SOURCE": {advice: adviceOtherClient},
}

func switchesOff(_ *options, args []string) bool {
	return len(args) == 1 && strings.EqualFold(args[0], "OFF")
}

// stateCommandOf returns q's key in stateCommands and its remaining arguments.
// The key is empty if q changes no state.
func stateCommandOf(q *request) (name string, args []string) {
	name, args = q.name, q.args
	if (name == "CLIENT" || name == "SCRIPT") && len(args) > 0 {
		name, args = name+" "+strings.ToUpper(args[0]), args[1:]
	}
	switch {
	case name == "HELLO" && (len(args) == 0 || len(args) == 1 && args[0] == "3"):
		return "", nil // the client already speaks RESP3
	case strings.HasSuffix(name, "SUBSCRIBE") && stateCommands[name].advice == "":
		return "SUBSCRIBE", args // the transport panics on every such name
	case stateCommands[name].advice == "":
		return "", nil
	}
	return name, args
}

// connState follows the state of a connection through a batch of commands.
type connState struct {
	watching, multi bool
	// changed and queued hold the keys of stateCommands whose state differs from the initial
	// one. Changes inside MULTI are kept apart, because they run only if EXEC succeeds.
	changed, queued map[string]bool
	touched         bool // the state differed at some point
}

// checkState returns an error if sending qs together would leave a connection in another state.
// If stateful is true, some of qs depend on the state set by others, so they must not be separated.
func (o *options) checkState(qs ...*request) (stateful bool, err error) {
	var s connState
	for _, q := range qs {
		if err := s.apply(o, q); err != nil {
			return false, err
		}
	}
	switch {
	case s.multi:
		return false, stateError("MULTI", adviceTx)
	case s.watching:
		return false, stateError("WATCH", adviceTx)
	}
	return s.touched, unrestored(s.changed)
}

// checkQueued is checkState for the commands that a Tx sends between its own MULTI and EXEC.
func (o *options) checkQueued(qs []*request) error {
	s := connState{multi: true}
	for _, q := range qs {
		if err := s.apply(o, q); err != nil {
			return err
		}
		if !s.multi {
			return stateError(q.name, "in the function passed to Client.Tx, return nil to commit or return an error to discard the transaction")
		}
	}
	return unrestored(s.queued)
}

func (s *connState) apply(o *options, q *request) error {
	switch q.name {
	case "WATCH", "MULTI":
		if s.multi {
			return stateError(q.name, "this command cannot be used inside a transaction; pass the keys to watch to Client.Tx")
		}
		s.watching, s.multi, s.touched = s.watching || q.name == "WATCH", q.name == "MULTI", true
	case "EXEC", "DISCARD":
		if !s.multi || len(q.args) > 0 {
			return stateError(q.name, adviceTx)
		}
		s.watching, s.multi = false, false
		return unrestored(s.queued)
	case "UNWATCH":
		s.watching = s.watching && len(q.args) > 0
	default:
		return s.applySetting(o, q)
	}
	return nil
}

func (s *connState) applySetting(o *options, q *request) error {
	name, args := stateCommandOf(q)
	if name == "" {
		return nil
	}
	command, changed := stateCommands[name], &s.changed
	if s.multi {
		changed = &s.queued
	}
	switch {
	case command.restores == nil:
		return stateError(name, command.advice)
	case command.restores(o, args):
		delete(*changed, name)
	case *changed == nil:
		*changed, s.touched = map[string]bool{name: true}, true
	default:
		(*changed)[name] = true
	}
	return nil
}

// unrestored returns the error for one of the changes, or nil if there are none.
func unrestored(changed map[string]bool) error {
	for name := range changed {
		return stateError(name, stateCommands[name].advice)
	}
	return nil
}

func stateError(name, advice string) error {
	return fmt.Errorf("client: %s was not sent, because it would change the state of a shared connection; %s", name, advice)
}
