package mirror

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/cachedserver/cached/protocol"
)

// link is a connection to a node of the other cluster. A round's commands are pipelined per database. None
// of them is written before the target has accepted the SELECT of its database.
type link struct {
	conn  net.Conn
	in    *protocol.Decoder
	peer  uint64 // the other cluster, as marks name it
	life  uint64 // another once it has lost keys
	db    int    // selected
	first int    // partition that the next round begins with

	pending map[int]*pipeline // by database
	greeted time.Time
}

// pipeline is the unsent commands for one database.
type pipeline struct {
	out      protocol.Writer
	requests []request
}

// anyDatabase is the database of commands that need no SELECT.
const anyDatabase = -1

const (
	dialFor    = 3 * time.Second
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
	conn = &progressConn{Conn: conn, timeout: m.stall}
	l := &link{conn: conn, in: protocol.NewDecoder(conn), pending: map[int]*pipeline{}}
	if err := l.login(m.o.User, m.o.Password); err != nil {
		conn.Close()
		return nil, err
	}
	if err := l.hello(m); err != nil {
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

// call sends one command alone, and returns an error reply as a refusal.
func (l *link) call(words ...string) (protocol.Reply, error) {
	var out protocol.Writer
	out.Command(words...)
	if _, err := l.conn.Write(out.Drain()); err != nil {
		return protocol.Reply{}, err
	}
	r, err := l.in.Read()
	if err == nil && r.Kind == protocol.ErrorKind {
		err = refusal(r.Str)
	}
	return r, err
}

// ask is call of a command that replies OK.
func (l *link) ask(words ...string) error {
	r, err := l.call(words...)
	if err == nil && string(r.Str) != "OK" {
		return protocol.ErrReply
	}
	return err
}

func (l *link) selectDB(db int) error {
	if db == l.db || db == anyDatabase {
		return nil
	}
	err := l.ask("SELECT", strconv.Itoa(db))
	if err == nil {
		l.db = db
	}
	return err
}

// add adds a request to the round, and returns the writer for its command.
func (l *link) add(db int, q request) *protocol.Writer {
	p := l.pending[db]
	if p == nil {
		p = new(pipeline)
		l.pending[db] = p
	}
	p.requests = append(p.requests, q)
	return &p.out
}

// size is how much is to be written.
func (l *link) size() (n int) {
	for _, p := range l.pending {
		n += p.out.Len()
	}
	return n
}

// exchange sends all requests, including those that their replies add.
func (l *link) exchange(m *Mirror) error {
	if len(l.pending) == 0 && time.Since(l.greeted) >= greetEvery { // a dead connection is noticed though nothing changes
		return l.hello(m)
	}
	for len(l.pending) > 0 {
		db := slices.Min(slices.Collect(maps.Keys(l.pending)))
		p := l.pending[db]
		delete(l.pending, db)
		err := l.selectDB(db)
		if why, refused := err.(refusal); refused && why.partial() {
			for _, q := range p.requests {
				m.skip(q, refusal(fmt.Sprintf("%s (SELECT %d)", string(why), db)))
			}
			continue
		}
		if err == nil {
			err = l.send(m, p)
		}
		if err != nil {
			return err
		}
		m.answered.Store(time.Now().UnixMilli())
	}
	return nil
}

// send writes a pipeline and reads the replies at the same time, because the target may reply before it
// has read all commands.
func (l *link) send(m *Mirror, p *pipeline) error {
	written := make(chan error, 1)
	go func() {
		_, err := l.conn.Write(p.out.Drain())
		written <- err
	}()
	var fault error
	for _, q := range p.requests {
		r, err := l.in.Read()
		if err != nil {
			l.conn.Close() // ends the writer
			<-written
			return cmp.Or(fault, err)
		}
		fault = cmp.Or(fault, m.handleReply(l, q, r))
	}
	return cmp.Or(fault, <-written)
}

// hello asks for the other cluster's number, life and time.
func (l *link) hello(m *Mirror) error {
	r, err := l.call("MIRROR", "HELLO")
	if err != nil {
		return err
	}
	l.greeted = time.Now()
	if len(r.Elems) < 3 {
		return protocol.ErrReply
	}
	peer, err := strconv.ParseUint(string(r.Elems[0].Str), 10, 64)
	life, err2 := strconv.ParseUint(string(r.Elems[1].Str), 10, 64)
	if err != nil || err2 != nil {
		return protocol.ErrReply
	}
	m.answered.Store(time.Now().UnixMilli())
	m.clockOff.Store(r.Elems[2].Int - time.Now().UnixMilli())
	if l.life != 0 && l.life != life {
		return errLostKeys
	}
	l.peer, l.life = peer, life
	return nil
}

var errLostKeys = fmt.Errorf("the target cluster lost keys or was replaced; resending all keys")
