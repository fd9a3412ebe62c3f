package server

// A forwarded script or transaction publishes on the node that runs it, so that its messages follow
// the order of the partition's transactions. Messages from different nodes can overtake each other.
// To keep a connection's order, a node therefore waits for the delivery of the connection's messages
// before it forwards such a call, and before it replies to one.

// awaitPublished waits until the session's messages have reached the other nodes.
func (s *session) awaitPublished() {
	if s.published {
		s.srv.relay.AwaitDelivery()
	}
	s.published = false
}

// mayPublish reports whether a call can publish a message.
func mayPublish(q queued) bool { return q.cmd.Group == "scripting" || publishes(q.cmd) }
