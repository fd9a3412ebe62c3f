package pubsub

import (
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
)

// Message is what somebody says in a channel.
type Message struct {
	Channel, Payload []byte
	Sharded          bool // by SPUBLISH: patterns have no part in it

	keyEvent bool   // a keyspace notification
	origin   string // the node that published the message; empty for this node
}

// The first byte of an encoded message.
const (
	plainMessage byte = iota
	shardedMessage
	keyEventMessage // only if Options.CanMarkEvents allows it
)

// append encodes a message for the hub of another node:
//
//	type u8 | length of the channel, varint | channel | payload
func (m Message) append(b []byte) []byte {
	typ := plainMessage
	switch {
	case m.Sharded:
		typ = shardedMessage
	case m.keyEvent:
		typ = keyEventMessage
	}
	b = append(b, typ)
	b = pack.AppendBytes(b, m.Channel)
	return append(b, m.Payload...)
}

// readMessage decodes a message, whose bytes stay where they are.
func readMessage(b []byte) (m Message, ok bool) {
	r := pack.Reader{Rest: b}
	typ := r.Byte()
	m.Sharded, m.keyEvent = typ == shardedMessage, typ == keyEventMessage
	m.Channel = r.Bytes()
	m.Payload = r.Rest
	return m, !r.Bad
}

// forms are a message as it is sent, encoded for each version of the protocol when it is
// first needed.
type forms struct {
	words   [4][]byte
	n       int
	encoded [2][]byte
}

func newForms(words ...[]byte) forms {
	f := forms{n: len(words)}
	copy(f.words[:], words)
	return f
}

func (f *forms) in(proto int) []byte {
	b := &f.encoded[proto-2]
	if *b == nil {
		var w protocol.Writer
		w.SetProto(proto)
		w.Push(f.n)
		for _, word := range f.words[:f.n] {
			w.Bulk(word)
		}
		*b, _ = w.Bytes()
	}
	return *b
}

// send gives m to the subscribers that accept it and returns how many they are.
func (f *forms) send(m *Message, to map[*Subscriber]struct{}) (n int) {
	for s := range to { // order: each gets one message
		if !m.keyEvent || s.AcceptsEvent == nil || s.AcceptsEvent(m.origin) {
			s.to.Send(f.in(s.to.Proto()))
			n++
		}
	}
	return n
}

var (
	wordMessage  = []byte("message")
	wordPMessage = []byte("pmessage")
	wordSMessage = []byte("smessage")
)
