package session

import (
	"cmp"
	"slices"
	"unsafe"

	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/internal/clients"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/pubsub"
	"github.com/cachedserver/cached/server/tracking"
)

// The functions in this file inspect sessions from any goroutine.

// sessions returns all open sessions in the order of their IDs.
func (srv *Service) sessions() []*session {
	var all []*session
	srv.net.Each(func(c *network.Conn) {
		if s, ok := c.Session.(*session); ok {
			all = append(all, s)
		}
	})
	slices.SortFunc(all, func(a, b *session) int { return int(a.conn.ID()) - int(b.conn.ID()) })
	return all
}

// publicID returns the ID that identifies the session in replies.
func (s *session) publicID() uint64 { return s.srv.clients.PublicID(s.conn.ID()) }

// describe appends the session's line of CLIENT LIST.
func (s *session) describe(b []byte, now int64) []byte {
	return s.srv.clients.AppendLine(b, clientConn{s}, now)
}

// Describe implements clients.Client.
func (c clientConn) Describe() clients.Description {
	s, conn, who := c.s, c.s.conn, c.s.caller.Identity()
	d := clients.Description{
		ID: conn.ID(), RemoteAddr: s.caller.Addr(), LocalAddr: conn.LocalAddr(), FD: conn.FD(),
		Created: s.created, LastActive: conn.LastActive(),
		Name: who.Name, LibName: who.LibName, LibVersion: who.LibVersion, User: who.User,
		DB: s.caller.DB(), Proto: s.caller.Proto(), LastCommand: s.lastName(), Tracker: s.push.Tracker(),
		Replica: s.replica.Load().Started(), Monitor: s.is(monitoring), Blocked: s.wait.rule().showsBlocked, Closing: s.is(closing),
		Unix: s.is(unixSocket), OnClusterPort: s.caller.Routed(), NoEvict: s.settings.NoEvict(), NoTouch: s.settings.NoTouch(),
		Queued: s.batch.QueueLen(), Wait: s.wait.name(),
		Input: conn.InputSize(), InputFree: conn.InputFree(),
		Output: conn.OutputSize(), OutputHeld: conn.OutputHeld(), OutputMessages: conn.Queued(),
		ArgumentBytes: s.argumentBytes(), QueueBytes: s.batch.Transaction().Bytes(), Memory: s.memory(),
	}
	if subs := s.push.Subscriber(); subs != nil {
		d.Channels, d.Patterns, d.ShardChannels = subs.Count(pubsub.Channels), subs.Count(pubsub.Patterns), subs.Count(pubsub.Shards)
	}
	return d
}

// argumentBytes returns the size of the arguments that the session has copied for a blocking command.
// The arguments of other commands stay in the input buffer.
func (s *session) argumentBytes() (n int64) {
	if w := s.blockedIn(); w != nil {
		for _, a := range w.args {
			n += int64(len(a)) + int64(unsafe.Sizeof(a))
		}
	}
	return n
}

func (s *session) lastName() string {
	if cmd := s.last.Load(); cmd != nil {
		return cmd.FullName()
	}
	return "NULL"
}

// encrypted reports whether the client is connected to this node with TLS.
func (s *session) encrypted() bool { return s.conn != nil && s.conn.Encrypted() }

// Caching finds a client that caches, or whom one named; nil: it is gone.
func (srv *Service) Caching(id uint64) tracking.Client {
	if conn := srv.net.ByID(srv.clients.LocalID(id)); conn != nil {
		if s, ok := conn.Session.(*session); ok {
			return s.push.Receiver()
		}
	}
	return nil
}

// LargestClients returns the sessions that hold the most memory.
func (srv *Service) LargestClients(limit int) (list []activity.Client) {
	now := srv.clock.Millis()
	all := srv.sessions()
	memory := make(map[*session]int64, len(all))
	for _, s := range all {
		memory[s] = s.memory()
	}
	slices.SortStableFunc(all, func(a, b *session) int { return cmp.Compare(memory[b], memory[a]) })
	for _, s := range all[:min(len(all), limit)] {
		who := s.caller.Identity()
		list = append(list, activity.Client{
			ID: s.publicID(), Address: s.conn.RemoteAddr(), Name: activity.Text(who.Name), User: activity.Text(who.User.Name()),
			Library: activity.Text(who.LibName), Command: s.lastName(), Age: (now - s.created) / 1000,
			Idle: max(now-s.conn.LastActive(), 0) / 1000, Memory: memory[s],
		})
	}
	return list
}
