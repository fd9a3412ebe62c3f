package sentinel

import (
	"crypto/sha256"
	"crypto/subtle"
	"net/netip"
	"strings"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/network"
	"github.com/cachedserver/cached/server/pubsub"
	"github.com/cachedserver/cached/server/ratelimit"
)

// conn is the session of a Sentinel client. It belongs to the connection's thread.
type conn struct {
	*Service
	socket     *network.Conn
	parser     protocol.Parser
	proto      atomic.Int32 // publishers read it too
	subscriber *pubsub.Subscriber
	clientName string
	loggedIn   bool
	loginAt    time.Time // when a delayed login may proceed; zero if none is waiting

	probed        bool // the previous command was SENTINEL MASTERS
	stackExchange bool // the client has sent the handshake of StackExchange.Redis
}

// Opened implements network.Handler. A node that cannot answer closes the connection without a reply,
// because some clients try the next Sentinel only after a connection error.
func (s *Service) Opened(socket *network.Conn) (session any, refusal []byte) {
	if refusal := s.o.Node.Refusal(socket); refusal != nil {
		return nil, refusal
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.viewFor(socket) == nil {
		return nil, []byte{}
	}
	s.conns[socket] = struct{}{}
	c := &conn{Service: s, socket: socket, loggedIn: s.password() == ""}
	c.proto.Store(2)
	hub := s.hub
	if socket.Encrypted() {
		hub = s.tlsHub
	}
	c.subscriber = hub.NewSubscriber(c)
	return c, nil
}

// Closed implements network.Handler.
func (s *Service) Closed(socket *network.Conn, _ error) {
	socket.Session.(*conn).subscriber.Close()
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, socket)
}

func (s *Service) closeConns() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for socket := range s.conns {
		socket.Kill(errUnavailable)
	}
}

// Serve implements network.Handler.
func (s *Service) Serve(socket *network.Conn, in []byte) (used int) {
	c, out, v := socket.Session.(*conn), socket.Out(), s.viewFor(socket)
	if v == nil {
		socket.Kill(errUnavailable)
		return len(in)
	}
	out.SetProto(c.Proto())
	limits := protocol.Limits{MaxBulk: 16 << 10, MaxCount: 64, MaxInline: 16 << 10}
	for used < len(in) && socket.More() {
		n, args, err := c.parser.Next(in[used:], nil, &limits)
		if err != nil {
			out.Error(err)
			socket.CloseAfterFlush()
			return len(in)
		}
		if n == 0 || len(args) > 0 && !c.dispatch(request{args, out, v}) {
			break
		}
		used += n
	}
	return used
}

// dispatch runs a command. It returns false if the command must be retried when the connection wakes.
func (c *conn) dispatch(r request) bool {
	name := strings.ToLower(string(r.args[0]))
	cmd, known := commands[name]
	switch {
	case !known:
		if !c.socket.KillIfHTTP(r.args[0]) {
			r.out.Error(protocol.UnknownCommand(r.args))
		}
	case len(r.args) < cmd.minArgs || cmd.maxArgs > 0 && len(r.args) > cmd.maxArgs:
		r.out.Error(protocol.WrongArity(name))
	case !c.loggedIn && !cmd.beforeLogin:
		r.out.Error(protocol.ErrNoAuth)
	case c.inSubscriberMode() && !cmd.whileSubscribed:
		r.out.Error(errSubscribed(name))
	case cmd.credentials != nil && c.delayLogin(cmd.credentials(r.args)):
		return false
	default:
		c.stackExchange = c.stackExchange || c.probed && AsksRole(r.args)
		c.probed = IsProbe(r.args)
		cmd.run(c, r)
	}
	return true
}

// delayLogin parks the connection while failed logins are being throttled.
func (c *conn) delayLogin(given *credentials) bool {
	if given == nil {
		return false
	}
	now := time.Now()
	if c.loginAt.IsZero() {
		c.loginAt = now.Add(c.logins.Delay(c.attempt(given), now))
	}
	if wait := c.loginAt.Sub(now); wait > 0 {
		c.socket.Park()
		time.AfterFunc(wait, c.socket.Wake)
		return true
	}
	c.loginAt = time.Time{}
	return false
}

// login accepts sentinel-password for the user "default", and the password of any ACL user.
func (c *conn) login(given *credentials) bool {
	want := c.password()
	wantSum, sum := sha256.Sum256([]byte(want)), sha256.Sum256(given.password)
	own := string(given.user) == "default" && (want == "" || subtle.ConstantTimeCompare(wantSum[:], sum[:]) == 1)
	if own || c.o.Users.Verify(string(given.user), given.password) {
		c.loggedIn = true
		return true
	}
	if n := c.logins.Failed(c.attempt(given), time.Now()); n > 0 {
		c.o.Logger.Warn("authentication failed on sentinel-port (logged at most once per minute per address)",
			"client", c.socket.RemoteAddr(), "failed_since_last_line", n)
	}
	return false
}

func (s *Service) password() string { return s.o.Config.String("sentinel-password") }

func (c *conn) attempt(given *credentials) ratelimit.Attempt {
	remote, _ := netip.ParseAddrPort(c.socket.RemoteAddr()) // the address of a TCP socket is well-formed
	return ratelimit.Attempt{From: remote.Addr(), User: given.user, Password: given.password}
}

// Send implements pubsub.Client.
func (c *conn) Send(message []byte) { c.socket.Send(message) }

// Proto implements pubsub.Client.
func (c *conn) Proto() int { return int(c.proto.Load()) }
