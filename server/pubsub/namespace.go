package pubsub

import (
	"bytes"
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

// qualify returns the hub's name for one of the subscriber's names.
func (s *Subscriber) qualify(k Kind, name string) string {
	if k == Patterns {
		return string(namespace.Qualify(s.Namespace, []byte(name)))
	}
	return string(Qualify(s.Namespace, []byte(name)))
}
