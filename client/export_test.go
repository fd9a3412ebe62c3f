package client

// WithScripts has a client never use the server's own lease commands, so that
// one server shows both ways.
func WithScripts() Option { return func(o *options) { o.scripts = true } }

// Native reports whether the client uses the server's own lease commands.
func (c *Client) Native() bool {
	_, ok := c.link.Load().leases.(native)
	return ok
}
