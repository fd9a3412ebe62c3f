package server

import (
	"slices"
	"strconv"
	"unsafe"

	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/argv"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/pubsub"
)

// describe appends the line by which CLIENT LIST and CLIENT INFO show a
// session. Any goroutine may call it.
func (s *session) describe(b []byte, now int64) []byte { return s.describeAs(b, s.publicID(), now) }

// describeAs is describe with the given client ID.
func (s *session) describeAs(b []byte, id uint64, now int64) []byte {
	c, who := s.conn, s.identity.Load()
	in, out := c.InputSize(), c.OutputSize()
	b = strconv.AppendUint(append(b, "id="...), id, 10)
	b = appendText(b, "addr", c.RemoteAddr())
	b = appendText(b, "laddr", c.LocalAddr())
	b = appendField(b, "fd", int64(c.FD()))
	b = appendText(b, "name", who.name)
	b = appendField(b, "age", (now-s.created)/1000)
	b = appendField(b, "idle", max(now-c.LastActive(), 0)/1000)
	b = appendText(b, "flags", s.flags())
	b = appendField(b, "db", int64(s.db.Load()))
	b = s.appendTies(b)
	b = appendField(b, "qbuf", int64(in))
	b = appendField(b, "qbuf-free", int64(c.InputFree()))
	b = appendField(b, "argv-mem", s.argumentBytes())
	b = appendField(b, "multi-mem", s.queueBytes())
	b = appendField(b, "rbs", int64(c.OutputHeld()))
	b = appendField(b, "rbp", int64(c.OutputHeld())) // it lives no longer than it is needed
	b = appendField(b, "obl", int64(out))
	b = appendField(b, "oll", int64(c.Queued()))
	b = appendField(b, "omem", int64(out))
	b = appendField(b, "tot-mem", s.memory())
	b = appendText(b, "events", eventsOf(out))
	b = appendText(b, "cmd", s.lastName())
	b = appendText(b, "user", who.user.Name())
	b = appendField(b, "redir", s.tracker.Load().Redirect())
	b = appendField(b, "resp", int64(s.proto.Load()))
	b = appendText(b, "lib-name", who.libName)
	return appendText(b, "lib-ver", who.libVer)
}

// appendTies appends how many channels the session listens to and commands it has
// queued.
func (s *session) appendTies(b []byte) []byte {
	var channels, patterns, shards int
	if subs := s.subs.Load(); subs != nil {
		channels, patterns, shards = subs.Count(pubsub.Channels), subs.Count(pubsub.Patterns), subs.Count(pubsub.Shards)
	}
	b = appendField(b, "sub", int64(channels))
	b = appendField(b, "psub", int64(patterns))
	b = appendField(b, "ssub", int64(shards))
	return appendField(b, "multi", int64(s.queueLen()))
}

// queueLen is how many commands MULTI has queued; -1: there was none.
func (s *session) queueLen() int32 {
	n := s.execLen.Load() - 1
	if tx := s.tx.Load(); tx != nil {
		n = tx.n.Load()
	}
	return n
}

// queueBytes is what the commands that MULTI has queued take.
func (s *session) queueBytes() int64 {
	if tx := s.tx.Load(); tx != nil {
		return tx.bytes.Load()
	}
	return 0
}

// argumentBytes is what the arguments of a command take of which the session keeps
// copies: one that waits. Those of others lie in its input buffer.
func (s *session) argumentBytes() (n int64) {
	if w := s.blockedIn(); w != nil {
		for _, a := range w.args {
			n += int64(len(a)) + int64(unsafe.Sizeof(a))
		}
	}
	return n
}

func eventsOf(unsent int) string {
	if unsent > 0 {
		return "rw"
	}
	return "r"
}

func (s *session) lastName() string {
	if cmd := s.last.Load(); cmd != nil {
		return cmd.FullName()
	}
	return "NULL"
}

// flags are Redis's letters for a client's state.
func (s *session) flags() string {
	t := s.tracker.Load()
	r := s.replica.Load()
	letters := [...]struct {
		is     bool
		letter byte
	}{
		{r.Started(), 'S'}, {s.is(monitoring), 'O'}, {s.subscribed(), 'P'}, {s.queueLen() >= 0, 'x'}, {s.is(waiting), 'b'},
		{t != nil, 't'}, {t.Broken(), 'R'}, {t.Bcast(), 'B'},
		{s.is(closing), 'c'}, {s.is(unixSocket), 'U'}, {s.is(noEvict), 'e'}, {s.is(noTouch), 'T'},
	}
	var b []byte
	for _, l := range letters {
		if l.is {
			b = append(b, l.letter)
		}
	}
	if len(b) == 0 {
		return "N"
	}
	return string(b)
}

func (s *session) clientInfo(c *engine.Call) {
	s.last.Store(c.Cmd)
	c.Out.Verbatim("txt", string(append(s.describe(nil, c.Now), '\n')))
}

// sessions are all that are open, by ID.
func (srv *Server) sessions() []*session {
	var all []*session
	srv.net.Each(func(c *network.Conn) {
		if s, ok := c.Session.(*session); ok {
			all = append(all, s)
		}
	})
	slices.SortFunc(all, func(a, b *session) int { return int(a.conn.ID()) - int(b.conn.ID()) })
	return all
}

func (s *session) clientList(c *engine.Call) {
	r := filterReader{srv: s.srv, now: c.Now, listing: true}
	if err := r.read(c.Args[2:]); err != nil {
		c.Out.Error(err)
		return
	}
	lines := s.srv.listClients(&r, s, s.srv.publicIDBase())
	if !c.Scripted && s.coversAllNodes(c.Cmd) {
		lines = s.srv.mergeClientLists(lines, c.Args[2:])
	}
	c.Out.Verbatim("txt", string(lines))
}

// listClients returns a line for each matching session of this node, with idBase added to its ID.
// caller is nil if it is on another node.
func (srv *Server) listClients(r *filterReader, caller *session, idBase uint64) (lines []byte) {
	for _, o := range srv.sessions() {
		if r.fits(o.connected()) && !(o == caller && r.skipMe) {
			lines = append(o.describeAs(lines, idBase+o.conn.ID(), r.now), '\n')
		}
	}
	return lines
}

// connected is the session as filters see it.
func (s *session) connected() connected {
	return connected{s.conn.RemoteAddr(), s.conn.LocalAddr(), s.class(), s}
}

// class is what kind of client it is: replicas and subscribers are told from others.
func (s *session) class() string {
	if r := s.replica.Load(); r.Started() {
		return classReplica
	}
	if s.subscribed() {
		return classPubSub
	}
	return classNormal
}

// Client types as CLIENT LIST and KILL name them.
const (
	classNormal  = "normal"
	classMaster  = "master"
	classReplica = "replica"
	classPubSub  = "pubsub"
)

func classOf(name []byte) (class string, ok bool) {
	switch {
	case argv.Is(name, "NORMAL"):
		return classNormal, true
	case argv.Is(name, "SLAVE"), argv.Is(name, "REPLICA"):
		return classReplica, true
	case argv.Is(name, "PUBSUB"):
		return classPubSub, true
	case argv.Is(name, "MASTER"), argv.Is(name, "PRIMARY"):
		return classMaster, true
	}
	return "", false
}
