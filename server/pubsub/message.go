package pubsub

import (
	"slices"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
)

// Message is what somebody says in a channel.
type Message struct {
	Channel, Payload []byte
	Sharded          bool // by SPUBLISH: patterns have no part in it

	keyEvent bool   // a keyspace notification
	inDoubt  bool   // a notice that such a message may have been lost
	origin   string // the node that published the message; empty for this node
}

// The first byte of an encoded message.
const (
	plainMessage byte = iota
	shardedMessage
	keyEventMessage // only if Options.CanMarkEvents allows it

	inDoubtFlag byte = 0x80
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
	if m.inDoubt {
		typ |= inDoubtFlag
	}
	b = append(b, typ)
	b = pack.AppendBytes(b, m.Channel)
	return append(b, m.Payload...)
}

// Encode returns the message in the form that Options.Spread and Hub.Receive take, with TrailerRoom bytes to spare.
func (m Message) Encode() []byte {
	return m.append(make([]byte, 0, len(m.Channel)+len(m.Payload)+6+TrailerRoom))
}

// readMessage decodes a message, whose bytes stay where they are.
func readMessage(b []byte) (m Message, ok bool) {
	r := pack.Reader{Rest: b}
	typ := r.Byte()
	m.inDoubt, typ = typ&inDoubtFlag != 0, typ&^inDoubtFlag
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
	body    []byte // if set, the encoded last word, which encoded then omits
}

func newForms(body []byte, words ...[]byte) forms {
	f := forms{n: len(words), body: body}
	copy(f.words[:], words)
	return f
}

func (f *forms) in(proto int) []byte {
	b := &f.encoded[proto-2]
	if *b == nil {
		var w protocol.Writer
		w.SetProto(proto)
		w.Push(f.n)
		words := f.words[:f.n]
		if f.body != nil {
			words = words[:f.n-1]
		}
		for _, word := range words {
			w.Bulk(word)
		}
		*b, _ = w.Bytes()
	}
	return *b
}

// send gives m to the subscribers that accept it and returns how many they are.
func (f *forms) send(m *Message, to map[*Subscriber]struct{}) (n int) {
	db, isEvent := EventDatabase(m.Channel)
	for s := range to { // order: each gets one message
		if isEvent && s.MayUse != nil && !s.MayUse(db) {
			continue
		}
		if m.keyEvent && s.AcceptsEvent != nil && !s.AcceptsEvent(m.origin) {
			continue
		}

		own := f
		if isEvent && s.Shown != nil && s.Shown().Shown(db) != db {
			own = f.renumbered(s.Shown())
		}
		own.sendTo(s.to)
		n++
	}
	return n
}

func (f *forms) sendTo(c Client) {
	b := f.in(c.Proto())
	if f.body == nil {
		c.Send(b)
	} else if parts, ok := c.(interface{ SendParts(head, body []byte) }); ok {
		parts.SendParts(b, f.body)
	} else {
		c.Send(slices.Concat(b, f.body))
	}
}

// sharedBody encodes a large payload once for all patterns and protocol versions. It returns nil for a small one.
func sharedBody(payload []byte) []byte {
	const minSize, framing = 4 << 10, 32
	if len(payload) < minSize {
		return nil
	}
	var w protocol.Writer
	w.Grow(len(payload) + framing)
	w.Bulk(payload)
	b, _ := w.Bytes()
	return b
}

var (
	wordMessage  = []byte("message")
	wordPMessage = []byte("pmessage")
	wordSMessage = []byte("smessage")
)
