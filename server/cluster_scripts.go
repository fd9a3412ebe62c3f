package server

import (
	"slices"
	"strings"

	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/script"
)

// EVAL caches a script on the client's node, but a transaction may run on another node. A forwarded
// transaction therefore carries the bodies of the scripts that it names by hash. Its EVALSHA calls
// are not rewritten to EVAL, because the user may lack the permission for EVAL.

// appendScripts appends the body of each cached script that the calls name by hash.
func (srv *Server) appendScripts(b []byte, calls []queued) []byte {
	sent := map[*script.Script]bool{}
	for _, q := range calls {
		var hashes [][]byte
		switch q.cmd.FullName() {
		case "evalsha", "evalsha_ro":
			hashes = q.args[1:2]
		case "script|exists", "script|show":
			hashes = q.args[2:]
		}
		for _, hash := range hashes {
			if sc := srv.scripts.Find(hash); sc != nil && !sent[sc] {
				sent[sc] = true
				b = pack.AppendBytes(b, sc.Body)
			}
		}
	}
	return b
}

// unpackScripts compiles the scripts written by appendScripts. It reports whether they were intact.
// The session keeps them, because the cache may evict them before the transaction runs.
func (s *session) unpackScripts(u *pack.Reader) bool {
	if u.More() {
		s.remote.scripts = map[string]*script.Script{}
	}
	for u.More() {
		body := u.Bytes()
		if u.Bad {
			break
		}
		if sc, err := s.srv.scripts.Eval(body); err == nil {
			s.remote.scripts[sc.SHA] = sc
		}
	}
	return !u.Bad
}

// findScript returns the script with the given hash, or nil.
func (s *session) findScript(hash []byte) *script.Script {
	if sc := s.srv.scripts.Find(hash); sc != nil || s.remote == nil {
		return sc
	}
	return s.remote.scripts[strings.ToLower(string(hash))]
}

// cacheScripts also covers a transaction that failed in a failover, because ioredis sends a body only once per connection.
func (m *clusterMode) cacheScripts(queue []queued) {
	for _, q := range slices.Backward(queue) {
		switch q.cmd.FullName() {
		case "eval", "eval_ro":
			_, _ = m.srv.scripts.Eval(q.args[1]) // the call that runs the script reports a compile error
		case "script|flush":
			return
		}
	}
}

func (m *clusterMode) prepareScript(h *scriptHost) {
	if h.encode == nil { // hosts are pooled, so later runs do not allocate
		h.prefetcher = scriptPrefetcher{h, m.parts}
		h.encode = func() []byte {
			h.session.restoreDB(h.call, h.db) // a discarded run may have called SELECT
			return m.session(h.session).pack(nil, []queued{h.portableCall()}, false)
		}
	}
	h.batch.Encode, h.batch.Prefetcher = h.encode, h.prefetcher
}
