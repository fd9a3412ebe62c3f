package server

import (
	"slices"
	"strings"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/request"
	"github.com/cachedserver/cached/server/script"
	"github.com/cachedserver/cached/server/shard/host"
)

// EVAL caches a script on the client's node, but a transaction may run on another node. A forwarded
// transaction therefore lists the cached scripts that it names by hash. If the leader lacks one, it runs nothing, and
// gets the request again with their source. The EVALSHA calls of a transaction are not rewritten to EVAL, because
// the user may lack the permission for EVAL.

// listedHashSize is the encoded size of one hash.
const listedHashSize = 1 + 40

// sendsHashes reports whether a batch is forwarded without the source of its scripts.
func (s *session) sendsHashes(t *engine.Batch) bool {
	return !t.SendScripts && s.srv.member.Supports(meta.FeatureRelease8)
}

// appendScripts appends the hash or the source of each cached script that the calls name by hash.
func (srv *Server) appendScripts(b []byte, calls []request.Call, byHash bool) []byte {
	sent := map[*script.Script]bool{}
	for _, q := range calls {
		var hashes [][]byte
		switch q.Cmd.FullName() {
		case "evalsha", "evalsha_ro":
			hashes = q.Args[1:2]
		case "script|exists", "script|show":
			hashes = q.Args[2:]
		}
		for _, hash := range hashes {
			if sc := srv.scripts.Find(hash); sc != nil && !sent[sc] {
				if sent[sc] = true; byHash {
					b = pack.AppendBytes(b, sc.SHA)
				} else {
					b = pack.AppendBytes(b, sc.Body)
				}
			}
		}
	}
	return b
}

// unpackScripts finds or compiles the scripts written by appendScripts. The session keeps them, because the
// cache may evict them before the transaction runs.
func (s *session) unpackScripts(u *pack.Reader, byHash bool) error {
	if u.More() {
		s.remote.scripts = map[string]*script.Script{}
	}
	for u.More() {
		var sc *script.Script
		switch text := u.Bytes(); {
		case u.Bad:
			return errRemoteCall
		case byHash:
			if sc = s.srv.scripts.Find(text); sc == nil {
				return host.ErrNeedsScripts
			}
		default:
			sc, _ = s.srv.scripts.Eval(text) // without it, the call reports NOSCRIPT
		}
		if sc != nil {
			s.remote.scripts[sc.SHA] = sc
		}
	}
	return nil
}

// scriptTraits is what a node knows about a script before it runs.
type scriptTraits struct {
	name       string // its hash, or the name of the function
	brief      bool   // it has no long loops, or its last run was short
	declared   bool   // its source shows that it uses only its KEYS
	undeclared bool   // it has used other keys
}

// traitsOf returns the traits of the script or function that a call runs, and whether the node has it.
func (s *session) traitsOf(q request.Call) (traits scriptTraits, known bool) {
	var sc *script.Script
	switch q.Cmd.Name {
	case "EVAL", "EVAL_RO":
		sc = s.srv.scripts.FindBody(q.Args[1])
	case "EVALSHA", "EVALSHA_RO":
		sc = s.findScript(q.Args[1])
	default:
		if f := s.srv.scripts.Function(q.Args[1]); f != nil {
			return scriptTraits{name: f.Name, brief: f.WasBrief.Load() || !s.mayRunLong(q.Cmd, q.Args), undeclared: f.Undeclared.Load()}, true
		}
	}
	if sc == nil {
		return traits, false
	}
	return scriptTraits{sc.SHA, sc.WasBrief.Load() || sc.Shape.Brief(len(q.Args)), sc.Shape.Declared, sc.Undeclared.Load()}, true
}

// findScript returns the script with the given hash, or nil.
func (s *session) findScript(hash []byte) *script.Script {
	if sc := s.srv.scripts.Find(hash); sc != nil || s.remote == nil {
		return sc
	}
	return s.remote.scripts[strings.ToLower(string(hash))]
}

// cacheScripts also covers a transaction that failed in a failover, because ioredis sends a body only once per connection.
func (m *clusterMode) cacheScripts(queue []request.Call) {
	for _, q := range slices.Backward(queue) {
		switch q.Cmd.FullName() {
		case "eval", "eval_ro":
			_, _ = m.srv.scripts.Eval(q.Args[1]) // the call that runs the script reports a compile error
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
			s := m.session(h.session)
			if !strings.HasPrefix(h.call.Cmd.Name, "EVALSHA") || !s.sendsHashes(&h.batch) {
				return s.pack(&h.batch, []request.Call{h.portableCall()}, 0)
			}
			// The hash is listed even if the cache has been flushed, because a retry must not get NOSCRIPT.
			return pack.AppendBytes(s.pack(&h.batch, []request.Call{{Cmd: h.call.Cmd, Args: h.call.Args}}, remoteHashes), h.script.SHA)
		}
	}
	h.batch.Encode, h.batch.Prefetcher = h.encode, h.prefetcher
	if h.batch.Command, h.batch.Script = h.call.Cmd, h.name(); h.function == nil {
		h.batch.Script = h.script.SHA
	}
}
