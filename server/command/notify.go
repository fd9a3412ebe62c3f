package command

import (
	"strings"

	"github.com/cachedserver/cached/server/store"
)

// NotifyClass is a set of classes of keyspace events, as chosen by
// notify-keyspace-events.
type NotifyClass uint32

// The classes, with the letter that configures each.
const (
	NotifyKeyspace         NotifyClass = 1 << iota // K: publish under __keyspace@db__
	NotifyKeyevent                                 // E: publish under __keyevent@db__
	NotifyGeneric                                  // g: DEL, EXPIRE, RENAME...
	NotifyString                                   // $
	NotifyList                                     // l
	NotifySet                                      // s
	NotifyHash                                     // h
	NotifyZSet                                     // z
	NotifyExpired                                  // x
	NotifyEvicted                                  // e
	NotifyStream                                   // t
	NotifyKeyMiss                                  // m: a read found nothing; not in A
	NotifyModule                                   // d
	NotifyNew                                      // n: a key was created; not in A
	NotifyLease                                    // for those who wait only: a claim or a hidden key ended
	NotifyTag                                      // a tag was invalidated: the event's key is the tag
	NotifySubkeyspace                              // S: publish the fields under __subkeyspace@db__:key
	NotifySubkeyevent                              // T: under __subkeyevent@db__:event
	NotifySubkeyItem                               // I: the event under __subkeyspaceitem@db__:key and field
	NotifySubkeyspaceEvent                         // V: the fields under __subkeyspaceevent@db__:event|key
	NotifyOverwritten                              // o: a value took the place of another; not in A
	NotifyTypeChanged                              // c: of one of another kind; not in A

	// NotifyAll is what "A" stands for.
	NotifyAll = NotifyGeneric | NotifyString | NotifyList | NotifySet | NotifyHash |
		NotifyZSet | NotifyExpired | NotifyEvicted | NotifyStream | NotifyModule

	// NotifySubkeys are the channels that tell of fields.
	NotifySubkeys = NotifySubkeyspace | NotifySubkeyevent | NotifySubkeyItem | NotifySubkeyspaceEvent
	// NotifyChannels are all that publish anything: without one of them no class counts.
	NotifyChannels = NotifyKeyspace | NotifyKeyevent | NotifySubkeys
	// NotifyAside are events that tell of no change, or of one that has another event.
	NotifyAside = NotifyKeyMiss | NotifyNew | NotifyOverwritten | NotifyTypeChanged
)

// notifyLetters are the letters of the classes; two have none.
const notifyLetters = "KEg$lshzxetmdn  STIVoc"

// ParseNotify reads the letters of notify-keyspace-events.
func ParseNotify(letters string) (NotifyClass, bool) {
	var set NotifyClass
	for _, l := range letters {
		if l == 'A' {
			set |= NotifyAll
			continue
		}
		i := strings.IndexRune(notifyLetters, l)
		if i < 0 || l == ' ' {
			return 0, false
		}
		set |= 1 << i
	}
	return set, true
}

// String gives the letters back in the form of CONFIG GET: "A" for all the
// classes it stands for, then the letters of classes outside it.
func (s NotifyClass) String() string {
	var out strings.Builder
	// Redis writes A or the single classes first, then K, E, m and what tells of fields.
	if s&NotifyAll == NotifyAll {
		out.WriteByte('A')
		s &^= NotifyAll
	}
	for _, part := range []NotifyClass{NotifyAll, NotifyOverwritten | NotifyTypeChanged, NotifyKeyspace | NotifyKeyevent, NotifyKeyMiss | NotifyNew, NotifySubkeys} {
		for i := range len(notifyLetters) {
			if s&part&(1<<i) != 0 {
				out.WriteByte(notifyLetters[i])
			}
		}
	}
	return out.String()
}

// Names of events that concern a whole database: they have no key, and are for the
// engine and its listeners only.
const (
	Swept    = "swept"     // one was emptied
	SweptAll = "swept all" // all were
	Swapped  = "swapped"   // one took the contents of another
)

// Names of events of the read-through family.
const (
	Filled   = "fill"      // a loader has brought a value: copies of the last are not wrong
	LeaseEnd = "lease-end" // nobody loads any more
)

// Event is one keyspace event. Without a key it concerns the whole database.
type Event struct {
	Class NotifyClass
	Name  string
	DB    int
	Key   []byte
	Aside bool // WATCH does not guard what was changed

	Fields [][]byte // of a hash, that it is about; recorded only if NotifySubkeys are wanted
}

// ChangeHistory receives the changes that break a WATCH, whether or not events are wanted.
type ChangeHistory interface {
	// NoteChange records a change of a key in partition p. key is nil if any key may have changed.
	NoteChange(p, db int, key []byte)
	// NoteFlush records a flush in partition p. It breaks no WATCH by itself, because the absence of a key shows its change.
	NoteFlush(p int)
}

// remember passes a change to the History.
func (c *Call) remember(db int, key []byte) {
	if p := c.DB.Partition(); c.History != nil && p >= 0 {
		c.History.NoteChange(p, db, key)
	}
}

// Notify notes that key was changed, as the event that Redis would publish. It is
// the one place through which handlers report changes of single keys.
func (c *Call) Notify(class NotifyClass, event string, key []byte) {
	c.notifyAt(class, event, key, c.DB.Index())
}

// notifyAt is Notify for a key of another database (COPY, MOVE).
func (c *Call) notifyAt(class NotifyClass, event string, key []byte, db int) {
	if class&(NotifyTag|NotifyAside) == 0 {
		c.remember(db, key)
	}
	c.addEvent(class, event, key, db)
}

// addEvent is notifyAt without the History.
func (c *Call) addEvent(class NotifyClass, event string, key []byte, db int) {
	if class&NotifyTag != 0 {
		c.Changes++ // a tag is no key, and must not be listed as one
	} else if class&NotifyAside == 0 {
		c.countChangeAt(db, key, event)
	}
	if c.Wanted&class != 0 {
		c.Events = append(c.Events, Event{Class: class, Name: event, DB: db, Key: key})
	}
}

// notifyEmptied is Notify of a collection that goes with its last element. Redis counts
// that as one change with the element's own.
func (c *Call) notifyEmptied(key []byte) {
	c.Notify(NotifyGeneric, "del", key)
	if c.Changes > 1 {
		c.Changes--
	}
}

// notifyAside is Notify of a change of a stream's groups or figures, which Redis does
// not count as one of the key: a transaction that watches it is run.
func (c *Call) notifyAside(event string, key []byte) {
	c.addEvent(NotifyStream, event, key, c.DB.Index())
	if n := len(c.Events); n > 0 && c.Wanted&NotifyStream != 0 {
		c.Events[n-1].Aside = true
	}
}

// NotifyRemovedHidden notes that a key went which only the read-through family saw.
func (c *Call) NotifyRemovedHidden(db int, key []byte) { c.notifyAt(NotifyLease, "void", key, db) }

// notifyWhole notes that a whole database was changed.
func (c *Call) notifyWhole(event string, db int) {
	c.Changes++
	if event == Swapped {
		c.remember(db, nil)
	} else if p := c.DB.Partition(); c.History != nil && p >= 0 {
		c.History.NoteFlush(p)
	}
	if c.Wanted != 0 {
		c.Events = append(c.Events, Event{Name: event, DB: db})
	}
}

// creates notes that key is about to be made, if it is. Asked only when someone
// wants to know, for it costs a lookup.
func (c *Call) creates(key []byte) {
	if c.Wanted&NotifyNew == 0 {
		return
	}
	if _, found := c.DB.Peek(key); !found {
		c.Notify(NotifyNew, "new", key)
	}
}

// replaces notes that key is about to get a value of a kind: it is made, or another value is
// overwritten.
func (c *Call) replaces(key []byte, kind store.Kind) {
	if c.Wanted&(NotifyNew|NotifyOverwritten|NotifyTypeChanged) == 0 {
		return
	}
	c.creates(key)
	c.notifyOverwritten(c.overwrites(c.DB, key), kind, key, c.DB.Index())
}

// overwrites is what a key holds before something else takes its place; [store.None] if nobody wants
// to know.
func (c *Call) overwrites(db *store.DB, key []byte) store.Kind {
	if c.Wanted&(NotifyOverwritten|NotifyTypeChanged) == 0 {
		return store.None
	}
	v, found := db.Peek(key)
	if !found {
		return store.None
	}
	return v.Kind()
}

// notifyOverwritten notes that a value of a kind took the place of another.
func (c *Call) notifyOverwritten(was, is store.Kind, key []byte, db int) {
	if was == store.None {
		return
	}
	c.notifyAt(NotifyOverwritten, "overwritten", key, db)
	if was != is {
		c.notifyAt(NotifyTypeChanged, "type_changed", key, db)
	}
}

// fieldList are fields of a hash that an event is about.
type fieldList struct {
	n     int
	names [][]byte // only if somebody wants them
}

func (l *fieldList) add(c *Call, field []byte) {
	l.n++
	if c.Wanted&NotifySubkeys != 0 {
		l.names = append(l.names, field)
	}
}

// notifyFields is Notify of an event about fields of a hash.
func (c *Call) notifyFields(event string, key []byte, fields fieldList) {
	c.Notify(NotifyHash, event, key)
	if len(fields.names) > 0 && c.Wanted&NotifyHash != 0 {
		c.Events[len(c.Events)-1].Fields = fields.names
	}
}

// notifyField is notifyFields of one field.
func (c *Call) notifyField(event string, key, field []byte) {
	var one fieldList
	one.add(c, field)
	c.notifyFields(event, key, one)
}
