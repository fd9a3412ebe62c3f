package acl

import (
	"maps"
	"slices"
	"strings"

	"github.com/cachedserver/cached/server/command"
)

// selector is one set of rights: commands, and the keys and channels with which
// they may be called. A call is allowed if one selector of the user allows all
// of it.
type selector struct {
	allKeys     bool
	allChannels bool
	allCommands bool // every bit is set and no first argument matters

	// future: the list of commands began with +@all, so that commands of later
	// versions are in. It tells how the selector is written.
	future   bool
	commands bits
	// firstArgs are the first arguments with which a command may be called whose
	// bit is not set, by command ID.
	firstArgs map[int][]string
	// deniedArgs are the first arguments with which a command may not be called, whatever its bit.
	deniedArgs []deniedArg
	// rules are the changes of commands since +@all or -@all, in order, lower
	// case with their sign; a later rule on the same thing replaces an earlier.
	rules []string

	databases databases

	keys     []keyPattern // none if allKeys
	channels [][]byte     // none if allChannels

	// Where rules so far stand, for those that follow; a call needs none of it.
	keyAt, channelAt places
	argAt            map[int]places
}

// places are where names stand in a list. They are right while they are as many as the
// list has; else they are made anew. Without them 100,000 rules took 8 s.
type places map[string]int

// in returns the places of the n names of a list.
func (p places) in(n int, name func(int) string) places {
	if p != nil && len(p) == n {
		return p
	}
	p = make(places, n)
	for i := range n {
		p[name(i)] = i
	}
	return p
}

type deniedArg struct {
	command int    // ID
	arg     string // lower case
}

// keyPattern are keys and what may be done with their values.
type keyPattern struct {
	pattern []byte
	access  access
}

// access is what may be done with a key.
type access uint8

const (
	reads access = 1 << iota
	writes
)

// accessOf is the access that a command's use of a key needs.
func accessOf(f command.KeyFlags) (a access) {
	if f&command.Access != 0 {
		a |= reads
	}
	if f&(command.Insert|command.Delete|command.Update) != 0 {
		a |= writes
	}
	return a
}

// bits is a set of command IDs.
type bits []uint64

func newBits(n int) bits { return make(bits, (n+63)/64) }

func (b bits) has(id int) bool { return b[id/64]&(1<<(id%64)) != 0 }

func (b bits) set(id int, on bool) {
	if on {
		b[id/64] |= 1 << (id % 64)
	} else {
		b[id/64] &^= 1 << (id % 64)
	}
}

func (b bits) fill(on bool) {
	for i := range b {
		b[i] = 0
		if on {
			b[i] = ^uint64(0)
		}
	}
}

func newSelector(table *command.Table, allChannels bool) *selector {
	return &selector{commands: newBits(table.Len()), allChannels: allChannels}
}

// clone returns a copy that may be changed.
func (s *selector) clone() *selector {
	c := *s
	c.commands = slices.Clone(s.commands)
	c.firstArgs = maps.Clone(s.firstArgs)
	for id, list := range c.firstArgs {
		c.firstArgs[id] = slices.Clone(list)
	}
	c.deniedArgs = slices.Clone(s.deniedArgs)
	c.rules = slices.Clone(s.rules)
	c.keys = slices.Clone(s.keys)
	c.channels = slices.Clone(s.channels)
	c.forgetPlaces()
	return &c
}

func (s *selector) forgetPlaces() { s.keyAt, s.channelAt, s.argAt = nil, nil, nil }

func (s *selector) unlimited() bool {
	return s.allCommands && s.allKeys && s.allChannels && !s.databases.limited
}

// everyCommand is +@all or -@all: it begins the list of commands anew.
func (s *selector) everyCommand(on bool) {
	s.commands.fill(on)
	s.allCommands, s.future = on, on
	s.rules, s.firstArgs, s.deniedArgs = nil, nil, nil
}

// permit sets the bits of a command and of all its subcommands.
func (s *selector) permit(c *command.Command, on bool) {
	s.bit(c.ID(), on)
	delete(s.firstArgs, c.ID())
	s.deniedArgs = slices.DeleteFunc(s.deniedArgs, func(d deniedArg) bool { return d.command == c.ID() })
	for _, sub := range c.Subs() {
		s.permit(sub, on)
	}
}

func (s *selector) bit(id int, on bool) {
	s.commands.set(id, on)
	s.allCommands = s.allCommands && on
}

// permitCategory does the same for all commands of a category.
func (s *selector) permitCategory(table *command.Table, cat command.Category, on bool) {
	for _, c := range table.All() {
		if c.AllCategories()&cat != 0 {
			s.permit(c, on)
		}
	}
}

// permitFirstArg allows a command whose bit is not set when arg comes first, and tells
// whether it did not before.
func (s *selector) permitFirstArg(c *command.Command, arg string) bool {
	list := s.firstArgs[c.ID()]
	at := s.argAt[c.ID()].in(len(list), func(i int) string { return strings.ToLower(list[i]) })
	if s.argAt == nil {
		s.argAt = make(map[int]places)
	}
	s.argAt[c.ID()] = at
	if _, again := at[strings.ToLower(arg)]; again {
		return false
	}
	if s.firstArgs == nil {
		s.firstArgs = make(map[int][]string)
	}
	at[strings.ToLower(arg)] = len(list)
	s.firstArgs[c.ID()] = append(list, arg)
	return true
}

// denyFirstArg denies a command when arg, in lower case, comes first.
func (s *selector) denyFirstArg(c *command.Command, arg string) {
	s.undenyFirstArg(c, arg)
	s.deniedArgs = append(s.deniedArgs, deniedArg{c.ID(), arg})
	s.allCommands = false
}

// undenyFirstArg undoes denyFirstArg, and reports whether the argument was denied.
func (s *selector) undenyFirstArg(c *command.Command, arg string) bool {
	i := slices.Index(s.deniedArgs, deniedArg{c.ID(), strings.ToLower(arg)})
	if i >= 0 {
		s.deniedArgs = slices.Delete(s.deniedArgs, i, i+1)
	}
	return i >= 0
}

// note keeps a change of commands for Describe. It replaces earlier ones of the
// same command or category, and those of the command's subcommands.
func (s *selector) note(rule string, on bool) {
	rule = strings.ToLower(rule)
	s.rules = slices.DeleteFunc(s.rules, func(old string) bool {
		rest, same := strings.CutPrefix(old[1:], rule)
		return same && (rest == "" || rest[0] == '|')
	})
	sign := "-"
	if on {
		sign = "+"
	}
	s.rules = append(s.rules, sign+rule)
}

func (s *selector) addKeys(pattern []byte, a access) {
	s.keyAt = s.keyAt.in(len(s.keys), func(i int) string { return string(s.keys[i].pattern) })
	if i, again := s.keyAt[string(pattern)]; again {
		s.keys[i].access |= a
		return
	}
	s.keyAt[string(pattern)] = len(s.keys)
	s.keys = append(s.keys, keyPattern{pattern, a})
}

func (s *selector) addChannels(pattern []byte) {
	s.channelAt = s.channelAt.in(len(s.channels), func(i int) string { return string(s.channels[i]) })
	if _, again := s.channelAt[string(pattern)]; again {
		return
	}
	s.channelAt[string(pattern)] = len(s.channels)
	s.channels = append(s.channels, pattern)
}
