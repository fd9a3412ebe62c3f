package bus

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"

	"github.com/cachedserver/cached/protocol/pack"
)

// Protocol versions this build speaks. Both sides take the highest they share.
const (
	oldestVersion = 1
	newestVersion = 1
)

const (
	helloMagic = "cbus"
	maxHello   = 2048 // bytes of a hello behind magic and length
)

// purpose says what a connection is for; it is fixed by its hello.
type purpose uint8

const (
	purposeUrgent purpose = 1 + iota // frames that must never wait
	purposeFrames                    // all other frames
	purposeGossip                    // one of memberlist's streams
	purposeStream                    // one snapshot
	purposeOnce                      // frames of one call to an address
	purposes      = purposeOnce
)

// hello is what the dialler says first. Bytes behind the known fields are
// those of a later version, and skipped.
type hello struct {
	oldest, newest uint8
	purpose        purpose
	cluster        string // name
	id             string // cluster id; "": none yet
	node           NodeID
	incarnation    uint64
	want           NodeID // whom the dialler means; "": whoever is there
	wantLife       uint64 // and which incarnation; 0: any
	serial         uint64 // of the dialler's connections, rising in its life
}

func (h *hello) append(dst []byte) []byte {
	dst = append(dst, h.oldest, h.newest, byte(h.purpose))
	dst = pack.AppendBytes(dst, h.cluster)
	dst = pack.AppendBytes(dst, h.id)
	dst = pack.AppendBytes(dst, h.node)
	dst = binary.LittleEndian.AppendUint64(dst, h.incarnation)
	dst = pack.AppendBytes(dst, h.want)
	dst = binary.LittleEndian.AppendUint64(dst, h.wantLife)
	return binary.LittleEndian.AppendUint64(dst, h.serial)
}

func (h *hello) decode(b []byte) error {
	c := pack.Reader{Rest: b}
	h.oldest, h.newest, h.purpose = c.Byte(), c.Byte(), purpose(c.Byte())
	h.cluster, h.id, h.node, h.incarnation = c.Text(), c.Text(), c.Text(), c.U64()
	h.want, h.wantLife, h.serial = c.Text(), c.U64(), c.U64()
	if c.Bad || h.node == "" || h.oldest > h.newest || h.purpose < purposeUrgent || h.purpose > purposes {
		return errFrame
	}
	return nil
}

// welcome is the listener's answer. A refusal carries the reason as text, and
// nothing else about this node.
type welcome struct {
	refusal     string
	version     uint8
	id          string
	node        NodeID
	incarnation uint64
}

// reason returns the refusal without its first word, which classifies it for the listener's log.
func (w *welcome) reason() string {
	if cause, text, ok := strings.Cut(w.refusal, ": "); ok && !strings.Contains(cause, " ") {
		return text
	}
	return w.refusal
}

func (w *welcome) append(dst []byte) []byte {
	dst = pack.AppendBytes(dst, w.refusal)
	dst = append(dst, w.version)
	dst = pack.AppendBytes(dst, w.id)
	dst = pack.AppendBytes(dst, w.node)
	return binary.LittleEndian.AppendUint64(dst, w.incarnation)
}

func (w *welcome) decode(b []byte) error {
	c := pack.Reader{Rest: b}
	w.refusal, w.version, w.id, w.node, w.incarnation = c.Text(), c.Byte(), c.Text(), c.Text(), c.U64()
	if c.Bad {
		return errFrame
	}
	return nil
}

var errLongGreeting = errors.New("the outgoing message is too long")

// writeGreeting sends a hello or welcome behind magic and length.
func writeGreeting(w io.Writer, body []byte) error {
	if len(body) > maxHello {
		return fmt.Errorf("%w (%d bytes; the limit is %d)", errLongGreeting, len(body), maxHello)
	}
	out := append(make([]byte, 0, 6+len(body)), helloMagic...)
	out = binary.LittleEndian.AppendUint16(out, uint16(len(body)))
	_, err := w.Write(append(out, body...))
	return err
}

var errNoBus = errors.New("the peer does not use the cluster bus protocol")

// readGreeting reads exactly one greeting, not a byte more.
func readGreeting(r io.Reader) ([]byte, error) {
	var head [6]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, err
	}
	n := binary.LittleEndian.Uint16(head[4:])
	if string(head[:4]) != helloMagic || n > maxHello {
		return nil, errNoBus
	}
	body := make([]byte, n)
	_, err := io.ReadFull(r, body)
	return body, err
}

// judge decides over a hello: the peer and "", or the reason to refuse, whose
// first word is the cause.
func (b *Bus) judge(h *hello, from net.Addr) (Peer, string) {
	p := Peer{Node: h.node, Incarnation: h.incarnation, ClusterID: h.id, Addr: from.String(), Version: min(h.newest, newestVersion)}
	id := b.ClusterID()
	switch {
	case h.newest < oldestVersion || h.oldest > newestVersion:
		return p, fmt.Sprintf("version: the nodes use incompatible protocol versions (%d and %d); upgrade the older node", newestVersion, h.newest)
	case h.cluster != b.opts.ClusterName:
		return p, fmt.Sprintf("name: the connecting node has a different cluster-name (%q); use the same name on all nodes", clip(h.cluster))
	case h.id != "" && id != "" && h.id != id:
		return p, "cluster: the two nodes belong to different clusters with the same name"
	case h.want != "" && h.want != b.opts.Self:
		return p, "receiver: the connection is addressed to a different node"
	case h.wantLife != 0 && h.wantLife != b.opts.Incarnation:
		return p, "receiver: the connection was meant for a different process with the same node id; the receiving node has probably restarted"
	case h.node == b.opts.Self && h.incarnation != b.opts.Incarnation:
		return p, "sender: both nodes have the same node-id: choose another"
	}
	return p, ""
}
