package push

import (
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/pubsub"
)

// Events publishes keyspace notifications. Any goroutine may call its methods.
type Events struct {
	hub     *pubsub.Hub
	classes atomic.Uint32 // of the events to publish

	// These implement the setting cluster-port-events.
	local    atomic.Bool
	followed atomic.Pointer[followedMaster] // a cache, because slots.MasterOf visits every partition
}

// NewEvents returns an Events that publishes nothing yet.
func NewEvents(hub *pubsub.Hub) *Events { return &Events{hub: hub} }

// SetClasses applies notify-keyspace-events, and returns the classes that are now wanted. Without a channel to publish
// under, no class is wanted.
func (e *Events) SetClasses(setting string) command.NotifyClass {
	classes, _ := command.ParseNotify(setting)
	if classes&command.NotifyChannels == 0 {
		classes = 0
	}
	e.classes.Store(uint32(classes))
	return classes
}

// Classes returns the classes that are wanted.
func (e *Events) Classes() command.NotifyClass { return command.NotifyClass(e.classes.Load()) }

// Publish publishes an event, if its class is wanted, under the key's name, the event's, and what
// else notify-keyspace-events names.
func (e *Events) Publish(ev *command.Event) {
	classes := e.Classes()
	if classes&ev.Class == 0 {
		return
	}
	if len(ev.Fields) > 0 {
		defer e.notifySubkeys(ev, classes)
	}
	var room [128]byte
	if classes&command.NotifyKeyspace != 0 {
		ch := append(eventPrefix(room[:0], "__keyspace@", ev.DB), ev.Key...)
		e.hub.Announce(ch, []byte(ev.Name))
	}
	if classes&command.NotifyKeyevent != 0 {
		ch := append(eventPrefix(room[:0], "__keyevent@", ev.DB), ev.Name...)
		e.hub.Announce(ch, ev.Key)
	}
}

// notifySubkeys publishes which fields of a hash an event is about:
//
//	S  __subkeyspace@db__:key             event|length:field,length:field...
//	T  __subkeyevent@db__:event           length:key|length:field...
//	I  __subkeyspaceitem@db__:key\nfield  event, for each field; not of a key with a line feed
//	V  __subkeyspaceevent@db__:event|key  length:field...
func (e *Events) notifySubkeys(ev *command.Event, classes command.NotifyClass) {
	if classes&command.NotifySubkeys == 0 {
		return
	}
	var fields []byte
	for i, field := range ev.Fields {
		if i > 0 {
			fields = append(fields, ',')
		}
		fields = appendSubkey(fields, field)
	}
	publish := func(class command.NotifyClass, kind, name string, message []byte) {
		if classes&class != 0 {
			e.hub.Announce(append(eventPrefix(nil, kind, ev.DB), name...), message)
		}
	}
	key := string(ev.Key)
	publish(command.NotifySubkeyspace, "__subkeyspace@", key, append([]byte(ev.Name+"|"), fields...))
	publish(command.NotifySubkeyevent, "__subkeyevent@", ev.Name, append(append(appendSubkey(nil, ev.Key), '|'), fields...))
	if classes&command.NotifySubkeyItem != 0 && !strings.Contains(key, "\n") {
		for _, field := range ev.Fields {
			publish(command.NotifySubkeyItem, "__subkeyspaceitem@", key+"\n"+string(field), []byte(ev.Name))
		}
	}
	publish(command.NotifySubkeyspaceEvent, "__subkeyspaceevent@", ev.Name+"|"+key, fields)
}

// appendSubkey appends a name behind its length, as names may hold any byte.
func appendSubkey(b, name []byte) []byte {
	return append(append(strconv.AppendInt(b, int64(len(name)), 10), ':'), name...)
}

func eventPrefix(b []byte, kind string, db int) []byte {
	b = strconv.AppendInt(append(b, kind...), int64(db), 10)
	return append(b, "__:"...)
}
