package pubsub

// Scope describes a set of messages in little space.
type Scope struct {
	Channels BucketSet
	Events   bool // all keyspace notifications
}

// Class is the smallest part of a Scope. It is a bucket of channels, or EventClass.
type Class int

// EventClass is the class of all keyspace notifications.
const EventClass Class = Buckets

// Class returns the class of the message.
func (m Message) Class() Class {
	if m.keyEvent {
		return EventClass
	}
	return Class(bucketOf(m.Channel))
}

// ClassOf returns the class of a message that was passed to Options.Spread.
func ClassOf(encoded []byte) Class {
	m, _ := readMessage(encoded)
	return m.Class()
}

// Add adds a class to the scope.
func (s *Scope) Add(c Class) {
	if c == EventClass {
		s.Events = true
		return
	}
	s.Channels.Add(int(c))
}

// Has reports whether the scope contains a class.
func (s *Scope) Has(c Class) bool {
	if c == EventClass {
		return s.Events
	}
	return s.Channels.has(int(c))
}

// HasChannels reports whether the scope contains more than keyspace notifications.
func (s *Scope) HasChannels() bool { return s.Channels != BucketSet{} }
