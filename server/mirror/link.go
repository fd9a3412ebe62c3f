package mirror

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/klauspost/compress/s2"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/shard"
)

// link is a connection to a node of the other cluster. What a round sends is written at once, and then
// all answers are read.
type link struct {
	conn  net.Conn
	in    *protocol.Decoder
	out   protocol.Writer
	peer  uint64 // the other cluster, as marks name it
	life  uint64 // another once it has lost keys
	db    int    // selected
	first int    // partition that the next round begins with

	expected []answer // of what is written
	greeted  time.Time
}

// answer is what is to be answered.
type answer uint8

const (
	toApply answer = iota
	toDrop
	toSelect
	toHello
)

const (
	dialFor    = 3 * time.Second
	answerFor  = 15 * time.Second // a round may wait for a leader
	greetEvery = time.Second
)

// connect reaches a node, and asks whose it is.
func (m *Mirror) connect(ctx context.Context, addr string) (*link, error) {
	ctx, stop := context.WithTimeout(ctx, dialFor)
	defer stop()
	conn, err := m.o.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	l := &link{conn: conn, in: protocol.NewDecoder(conn)}
	if err := l.login(m.o.User, m.o.Password); err != nil {
		conn.Close()
		return nil, err
	}
	l.hello()
	if err := l.exchange(m); err != nil {
		conn.Close()
		return nil, err
	}
	if l.peer == m.o.Source.ClusterNumber() {
		conn.Close()
		return nil, errItself
	}
	return l, nil
}

var errItself = fmt.Errorf("a cluster cannot mirror to itself")

func (l *link) login(user, password string) error {
	switch {
	case password == "":
		return nil
	case user == "":
		return l.ask("AUTH", password)
	}
	return l.ask("AUTH", user, password)
}

// refusal is an error that the other cluster has answered.
type refusal string

func (r refusal) Error() string { return "the target replied: " + string(r) }

// lasting tells whether the other cluster will never take what it has refused so.
func (r refusal) lasting() bool {
	return r == refusal(command.ErrBadFormat) || r == refusal(command.ErrPayload) || r == refusal(command.ErrMirrorMemory) ||
		shard.IsLongWrite(string(r))
}

// size is how much is to be written.
func (l *link) size() int { return l.out.Len() }

// hello asks for the other cluster's number, life and time.
func (l *link) hello() {
	l.out.Command("MIRROR", "HELLO")
	l.expected = append(l.expected, toHello)
	l.greeted = time.Now()
}

// selectDB has the commands that follow be about a database.
func (l *link) selectDB(db int) {
	if db != l.db {
		l.out.Command("SELECT", strconv.Itoa(db))
		l.expected = append(l.expected, toSelect)
		l.db = db
	}
}

// name adds a subcommand of MIRROR that has a name alone.
func (l *link) name(what, name string) {
	l.out.Command("MIRROR", what, name)
	l.expected = append(l.expected, toDrop)
}

// packFrom is from which length on a payload is compressed, if that makes it shorter.
const packFrom = 1 << 10

// apply adds a key to what is to be written.
func (l *link) apply(db int, key string, v *keyValue) {
	l.selectDB(db)
	words := []string{
		"MIRROR", "APPLY", key, strconv.FormatUint(v.mark.Writer, 10), strconv.FormatUint(l.peer, 10),
		strconv.FormatInt(v.mark.Stamp, 10), strconv.FormatInt(v.expires, 10),
	}
	payload, options := v.payload, []string(nil)
	if v.leased {
		options = append(options, "LEASED")
	}
	if len(payload) >= packFrom {
		if packed := s2.Encode(nil, payload); len(packed) < len(payload) {
			payload, options = packed, append(options, "S2")
		}
	}
	n := len(words) + len(options)
	if payload != nil {
		n++
	}
	l.out.Array(n)
	for _, word := range words {
		l.out.BulkString(word)
	}
	if payload != nil {
		l.out.Bulk(payload)
	}
	for _, word := range options {
		l.out.BulkString(word)
	}
	l.expected = append(l.expected, toApply)
}

// exchange writes what was added, and reads the answers: at the same time, for the other side may write
// before it has read all.
func (l *link) exchange(m *Mirror) error {
	if len(l.expected) == 0 {
		if time.Since(l.greeted) < greetEvery {
			return nil
		}
		l.hello() // a dead connection is noticed though nothing changes
	}
	l.conn.SetDeadline(time.Now().Add(answerFor)) //nolint:errcheck // the call fails then
	text, written := l.out.Drain(), make(chan error, 1)
	l.out.Reset(nil)
	go func() {
		_, err := l.conn.Write(text)
		written <- err
	}()
	var fault error
	for _, what := range l.expected {
		r, err := l.in.Read()
		if err == nil {
			err = l.read(m, what, r)
			fault = first(fault, err)
			continue
		}
		l.conn.Close() // ends the writer
		<-written
		return err
	}
	l.expected = l.expected[:0]
	m.answered.Store(time.Now().UnixMilli())
	return first(fault, <-written)
}

func first(was, err error) error {
	if was != nil {
		return was
	}
	return err
}

// read takes one answer.
func (l *link) read(m *Mirror, what answer, r protocol.Reply) error {
	switch why := refusal(r.Str); {
	case r.Kind == protocol.ErrorKind && what == toApply && why.lasting():
		m.dropped.Add(1)
		m.o.Logger.Warn("the mirror's target cluster rejected a value, so the value was not mirrored", "mirror", m.o.Name, "why", string(why))
		return nil
	case r.Kind == protocol.ErrorKind:
		return why
	case what == toHello:
		return l.readHello(m, r)
	case what == toApply && r.Int == 0:
		m.lost.Add(1)
	}
	if what == toApply {
		m.sent.Add(1)
	}
	return nil
}

func (l *link) readHello(m *Mirror, r protocol.Reply) error {
	if len(r.Elems) < 3 {
		return protocol.ErrReply
	}
	peer, err := strconv.ParseUint(string(r.Elems[0].Str), 10, 64)
	life, err2 := strconv.ParseUint(string(r.Elems[1].Str), 10, 64)
	if err != nil || err2 != nil {
		return protocol.ErrReply
	}
	m.clockOff.Store(r.Elems[2].Int - time.Now().UnixMilli())
	if l.life != 0 && l.life != life {
		return errLostKeys
	}
	l.peer, l.life = peer, life
	return nil
}

var errLostKeys = fmt.Errorf("the target cluster lost keys or was replaced; resending all keys")
