package network

// Handler is what one [Endpoint] does with its connections. All calls for one Conn
// are serial, on its thread, so a session needs no lock. Calls should not wait, because the
// other connections of a loop wait too. If Serve, Closed or a posted function takes longer than
// 20 to 40 ms, the loop continues without it.
type Handler interface {
	// Opened greets a new connection. The returned session becomes
	// Conn.Session. A refusal, which may be empty, is written as it is, then the
	// connection closes (Closed is not called for it).
	Opened(c *Conn) (session any, refusal []byte)

	// Serve takes whole commands from the front of in, writes replies to
	// c.Out(), and returns how many bytes it used. The rest is given again,
	// with what arrived since. Between two commands it asks c.More(), and
	// returns when that says no.
	//
	// It is called when bytes arrived, after a Wake (in may then be empty),
	// and when output that made More say no has drained. in is valid until it
	// returns.
	Serve(c *Conn, in []byte) (used int)

	// Closed is the last call for a connection. err is io.EOF when the peer
	// closed, else one of this package's errors, the reason given to Kill, or
	// the system's. c.Out() may no longer be used.
	Closed(c *Conn, err error)
}

// A BacklogHandler decides whose input is read and kept when the client sends on and reads no replies.
// Clients of handlers without it wait until they read.
type BacklogHandler interface {
	// AllowsBacklog may be called by any goroutine.
	AllowsBacklog(c *Conn) bool
}

// A HangUpHandler decides about a parked connection whose peer has closed its
// sending side. Handlers without it have such connections closed at once.
type HangUpHandler interface {
	// HungUp reports whether to keep the connection until the answer it waits
	// for is written: the handler must then make sure that the wait ends.
	// Earlier replies are sent in either case. It may be called repeatedly, and must not wait.
	HungUp(c *Conn) (keep bool)
}
