package session

import "github.com/cachedserver/cached/server/internal/admin"

// waitReason is why a session is parked. It indexes waitRules.
type waitReason uint8

const (
	notWaiting waitReason = iota

	// The request has not started. It stays in the input, and is checked again after the wait.
	forJoining  // the node is not a member of its cluster yet, or its region is catching up
	forLogin    // failed logins are being throttled
	forScript   // a script has reserved a stripe
	forLayout   // a split or a move of keys is in progress
	forOverload // too much work is in flight
	forRedirect // the rest of a pipeline may arrive before it is redirected
	forLock     // a stalled command has locked a stripe
	forPause    // CLIENT PAUSE is in effect
	forBuffers  // the buffers of other clients must shrink
	forReply    // too many large replies are unsent
	forMemory   // the request needs temporary memory

	// The request has started, and its call ends the wait.
	forReplication // it is in a partition's log or at another node
	forWorker      // it is queued for a worker or runs on one
	forPeers       // it collects answers from other nodes
	forReplicas    // WAIT needs the acknowledgments of Redis replicas
	forBlocked     // a blocking command has found no data

	waitReasons // the number of reasons
)

// started reports whether the request is past admission.
func (r waitReason) started() bool { return r >= forReplication }

// waitAction is the effect of an event on a wait.
type waitAction uint8

const (
	keepWaiting    waitAction = iota // the request still runs and is answered
	cancelCall                       // see blocking_cancel.go
	timeOutNow                       // the wait ends as if it had timed out
	dropRequest                      // the connection closes, and the request does not run
	dropIfBlocking                   // dropRequest for a command that could pop an element for a client that has left
	dropIfTimedOut                   // dropRequest for a client that has given up on a slow cluster; see dropTimedOut
	yieldPlace                       // connected clients may overtake the request
)

// waitRule describes the waits for one reason. The owner of the resource sets the length of the timeout.
type waitRule struct {
	name     string     // shown to operators
	hangUp   waitAction // when the client closes its sending side
	shutdown waitAction
	timeout  error // refuses the request after a timeout; if nil, the request continues or its call replies

	showsBlocked   bool // CLIENT LIST shows the flag b
	keepsReplyTurn bool // the request keeps a reply turn that it has taken in advance
}

var waitRules = [waitReasons]waitRule{
	forJoining:     {name: "joining", hangUp: dropIfBlocking, shutdown: timeOutNow, timeout: admin.ErrNotJoined, showsBlocked: true},
	forLogin:       {name: "login"},
	forScript:      {name: "script"},
	forLayout:      {name: "layout", hangUp: dropIfBlocking, timeout: errSplitting},
	forOverload:    {name: "overload", hangUp: yieldPlace, keepsReplyTurn: true},
	forRedirect:    {name: "redirect"},
	forLock:        {name: "lock"},
	forPause:       {name: "pause", hangUp: dropRequest, shutdown: timeOutNow, showsBlocked: true},
	forBuffers:     {name: "buffers"},
	forReply:       {name: "reply", keepsReplyTurn: true},
	forMemory:      {name: "memory", keepsReplyTurn: true},
	forReplication: {name: "replication", hangUp: dropIfTimedOut},
	forWorker:      {name: "worker", hangUp: dropIfTimedOut},
	forPeers:       {name: "peers"},
	forReplicas:    {name: "wait", hangUp: dropRequest},
	forBlocked:     {name: "blocked", hangUp: cancelCall, shutdown: cancelCall, showsBlocked: true},
}
