package server

import (
	"strconv"
	"strings"

	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
)

// events is the server's ear at the engine: what it hears becomes keyspace
// notifications and invalidations of what clients cache. It is called under the
// stripes' locks, so both are sent in the order of the changes.
type events struct{ srv *Server }

// Changed publishes an event, if its class is wanted.
func (e events) Changed(c *engine.Call, ev *command.Event) {
	if c == nil {
		e.srv.notifier.Changed(nil, nil, ev)
		return
	}
	e.srv.notifier.Changed(&c.Call, &c.Caller, ev)
}

// Called invalidates what a call has changed.
func (e events) Called(c *engine.Call) { e.srv.notifier.Called(&c.Call, &c.Caller) }

// Read notes the keys that a call has read for a client that caches.
func (e events) Read(c *engine.Call) {
	defer e.srv.tracking.Trim()
	if i := c.Cmd.OneKey(); i != 0 {
		e.srv.notifier.Read(c.Args[i], &c.Caller)
		return
	}
	c.Keys = c.Cmd.KeysOf(c.Args, c.Keys[:0])
	for _, key := range c.Keys {
		e.srv.notifier.Read(key, &c.Caller)
	}
}

// notifyWhenCommitted is notifyOf for a cluster, where a change can still be rolled back.
func (m *clusterMode) notifyWhenCommitted(ev *command.Event) {
	if command.NotifyClass(m.srv.notify.Load())&ev.Class != 0 {
		m.shards.Publish(ev)
	}
}

// notifyOf publishes an event, if its class is wanted, under the key's name, the event's, and what
// else notify-keyspace-events names.
func (srv *Server) notifyOf(ev *command.Event) {
	classes := command.NotifyClass(srv.notify.Load())
	if classes&ev.Class == 0 {
		return
	}
	if len(ev.Fields) > 0 {
		defer srv.notifySubkeys(ev, classes)
	}
	var room [128]byte
	if classes&command.NotifyKeyspace != 0 {
		ch := append(eventPrefix(room[:0], "__keyspace@", ev.DB), ev.Key...)
		srv.pubsub.Announce(ch, []byte(ev.Name))
	}
	if classes&command.NotifyKeyevent != 0 {
		ch := append(eventPrefix(room[:0], "__keyevent@", ev.DB), ev.Name...)
		srv.pubsub.Announce(ch, ev.Key)
	}
}

// notifySubkeys publishes which fields of a hash an event is about:
//
//	S  __subkeyspace@db__:key             event|length:field,length:field...
//	T  __subkeyevent@db__:event           length:key|length:field...
//	I  __subkeyspaceitem@db__:key\nfield  event, for each field; not of a key with a line feed
//	V  __subkeyspaceevent@db__:event|key  length:field...
func (srv *Server) notifySubkeys(ev *command.Event, classes command.NotifyClass) {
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
			srv.pubsub.Announce(append(eventPrefix(nil, kind, ev.DB), name...), message)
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

// adoptEvents puts notify-keyspace-events in force. Without a channel to publish
// under, no class is wanted.
func (srv *Server) adoptEvents() error {
	classes, _ := command.ParseNotify(srv.config.String("notify-keyspace-events"))
	if classes&command.NotifyChannels == 0 {
		classes = 0
	}
	srv.notify.Store(uint32(classes))
	srv.engine.Hear(classes)
	return nil
}
