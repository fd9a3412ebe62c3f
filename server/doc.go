// Package server connects the components of a node, and runs the sessions of its clients. The
// components and their administrative commands are the packages under server/internal.
//
// The life of a SET: network calls connHandler.Serve with bytes; session.serve takes
// one command from them; dispatch takes it through the checks (checklist.go) and
// hands it to the log (engine.Log), which applies it; the handler writes its
// reply to the writer that network flushes when Serve returns. Reading order:
// server.go (what a node is made of), session.go, serve.go, dispatch.go, then
// the families of commands.
//
// A session that must wait (for a worker, other nodes, a key, the end of CLIENT PAUSE)
// is suspended and woken by whoever ends the wait (wait.go); no loop ever waits.
//
// Left to others: bytes and sockets (network), what data commands do (command),
// how values are kept (store), what settings mean to their reader (config).
//
// The first word of a file's name says what it is about:
//
//	wire_      constructs one component of server/internal, and adapts the session for its commands
//	mode_      what a standalone node and a cluster node do differently
//	cmd_       commands that need the session, such as MULTI; commands.go joins all rows
//	cluster_   the parts of a session that only a cluster has: forwarding, redirects, blocking
//	config_    applies settings at startup and when they change
//	session_   the session's state for logins, tracking and CLIENT LIST
//	script_    runs a script for a session
//
// The other files are the path of a command, and the node itself.
package server
