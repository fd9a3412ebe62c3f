// Package session runs the connections of a node's clients: it parses their commands, checks them, and decides where
// and when they run.
//
// The life of a SET: network calls connHandler.Serve with bytes; session.serve takes one command from them; dispatch
// takes it through the checks (checklist.go) and hands it to the log (engine.Log), which applies it; the handler writes
// its reply to the writer that network flushes when Serve returns. Reading order: service.go, session.go, serve.go,
// dispatch.go.
//
// A session that must wait (for a worker, other nodes, a key, the end of CLIENT PAUSE) is suspended and woken by
// whoever ends the wait (wait.go); no loop ever waits.
//
// Package batch runs a session's transactions and scripts, package push has its subscriptions and invalidations, and
// package claim holds the memory of its request. Package server constructs the [Service] and implements [Node].
//
// The first word of a file's name says what it is about:
//
//	cmd_       commands that need the session, such as MULTI; commands.go joins all rows
//	wire_      adapts the session to the components whose commands it runs
//	mode_      what a standalone node and a cluster node do differently
//	cluster_   the parts of a session that only a cluster has: pipelines, redirects, polling
//	session_   the session's logins, events and line in CLIENT LIST
package session
