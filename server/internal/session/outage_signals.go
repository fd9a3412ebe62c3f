package session

import (
	"bytes"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/shard/host"
)

// Clients of a standalone Redis retry after LOADING or a closed connection, but many exit on the errors of a cluster.
// For them, a refusal becomes LOADING, which keeps the connection and so causes no reconnect storm. An unknown
// outcome closes the connection.

// outagePrefix precedes the precise error. It must equal respconn.OutagePrefix, which the tools remove.
const outagePrefix = "LOADING The dataset is unavailable: "

// isStandaloneApplication reports whether cmd, which may be nil, comes from an application that takes the cluster for one Redis.
func (s *session) isStandaloneApplication(cmd *command.Command) bool {
	if cmd == nil || !s.srv.clustered || s.caller.Forwarded() || s.caller.OnClusterPort() || s.isSDK() {
		return false
	}
	return !administers(cmd) && !configures(cmd) && cmd.Name != "RM" // cached delete sends RM
}

// signalOutage rewrites the reply that starts at mark if it is a refusal during an outage. It reports whether the
// outcome is unknown instead, in which case the caller must call closeAt.
func (s *session) signalOutage(cmd *command.Command, out *protocol.Writer, mark int) (unknown bool) {
	reply, _ := out.Since(mark)
	if !request.IsErrorReply(reply) || !s.isStandaloneApplication(cmd) {
		return false
	}

	failure := protocol.Error(bytes.TrimSpace(reply[1:]))
	if failure.Code() == "CLUSTERDOWN" || failure == host.ErrReplyLost || host.IsLockTimeout(string(failure)) {
		out.Truncate(mark)
		out.Raw([]byte("-" + outagePrefix + failure + "\r\n")) // the statistics keep the precise code
	}
	// A partial write can fail immediately and repeatedly, so a client that resends it would reconnect in a loop.
	return failure.Code() == "UNKNOWNOUTCOME" && !host.IsPartialWrite(failure)
}
