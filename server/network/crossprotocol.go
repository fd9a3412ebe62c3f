package network

import "bytes"

// KillIfHTTP kills the connection if name, the name of a rejected command, comes from an HTTP
// request, and reports whether it did. Any web page can make a browser send such a request to
// a local port, and the lines of its body would otherwise run as inline commands.
func (c *Conn) KillIfHTTP(name []byte) bool {
	if !bytes.EqualFold(name, []byte("POST")) && !bytes.EqualFold(name, []byte("Host:")) {
		return false
	}
	c.srv.httpWarning.Do(func() {
		c.srv.log.Warn("possible cross-protocol attack: a client sent an HTTP request; connection closed", "client", c.RemoteAddr())
	})
	c.Kill(errHTTP)
	return true
}
