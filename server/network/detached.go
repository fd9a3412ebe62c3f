package network

// Detached returns a connection that nobody is at the other end of, for a session that
// runs what came by another way: what is sent to it is dropped.
func Detached(id uint64) *Conn {
	c := &Conn{id: id, srv: detachedServer, endpoint: &endpoint{path: "cluster"}, thread: detachedThread{}, fd: -1}
	c.gone.end(endedByClose)
	return c
}

// detachedServer is an idle server, so that methods which read totals or limits need no special case.
var detachedServer = func() *Server {
	o := Options{}.withDefaults()
	s := &Server{log: o.Log, charge: o.Charge, clock: o.Now, millis: o.Millis}
	s.limits.Store(&o.Limits)
	return s
}()

// detachedThread is the thread of a detached connection.
type detachedThread struct{}

func (detachedThread) post(message)                   {}
func (detachedThread) postSend(*Conn, []byte, []byte) {}
func (detachedThread) index() int                     { return 0 }
func (detachedThread) now() int64                     { return 0 }
func (detachedThread) cut(*Conn, error)               {}
func (detachedThread) local(c *Conn) string           { return c.endpoint.path }
