package pubsub

import (
	"bytes"
	"fmt"
	"strconv"

	"github.com/cachedserver/cached/internal/namespace"
	"github.com/cachedserver/cached/server/command"
)

// The hub, its messages and its reports hold qualified channels and patterns. The channels of keyspace notifications
// belong to a database instead of a namespace, so they are never qualified, and Subscriber.MayUse guards them.

// Qualify returns the hub's name for a channel in a namespace.
func Qualify(space string, channel []byte) []byte {
	if _, isEvent := EventDatabase(channel); isEvent {
		return channel
	}
	return namespace.Qualify(space, channel)
}

// EventDatabase returns the database in the name of a notification channel, such as 3 for __keyevent@3__:expired.
func EventDatabase(channel []byte) (db int, ok bool) {
	if !bytes.HasPrefix(channel, []byte("__key")) && !bytes.HasPrefix(channel, []byte("__subkey")) {
		return 0, false
	}
	_, rest, _ := bytes.Cut(channel, []byte("@"))
	number, _, found := bytes.Cut(rest, []byte("__:"))
	db, err := strconv.Atoi(string(number))
	return db, found && err == nil
}

// matches reports whether a qualified pattern matches a qualified channel.
func matches(pattern, channel []byte) bool {
	patternSpace, pattern := namespace.Split(pattern)
	channelSpace, name := namespace.Split(channel)
	if !bytes.Equal(patternSpace, channelSpace) {
		if _, isEvent := EventDatabase(channel); !isEvent {
			return false
		}
	}
	return command.Match(pattern, name, false)
}

// plain returns a qualified name as its clients know it.
func plain(qualified []byte) []byte {
	_, name := namespace.Split(qualified)
	return name
}

// Renumber changes the database in the name of a notification channel, or in a pattern for such names. It returns
// other names unchanged.
func Renumber(name []byte, change func(db int) int) []byte {
	db, isEvent := EventDatabase(name)
	if !isEvent || change(db) == db {
		return name
	}

	head, rest, _ := bytes.Cut(name, []byte("@"))
	_, tail, _ := bytes.Cut(rest, []byte("__:"))
	return fmt.Appendf(nil, "%s@%d__:%s", head, change(db), tail)
}

// renumbered returns the forms of a notification for a subscriber that has its own numbers for the databases.
func (f *forms) renumbered(d namespace.Databases) *forms {
	own := newForms(f.body, f.words[:f.n]...)
	for i := 1; i < f.n-1; i++ { // the pattern and the channel
		own.words[i] = Renumber(own.words[i], d.Shown)
	}
	return &own
}

// qualify returns the hub's name for one of the subscriber's names.
func (s *Subscriber) qualify(k Kind, name string) string {
	name = string(Renumber([]byte(name), s.Databases.Stored))
	if k == Patterns {
		return string(namespace.Qualify(s.Namespace, []byte(name)))
	}
	return string(Qualify(s.Namespace, []byte(name)))
}
