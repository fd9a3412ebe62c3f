package server

import (
	"slices"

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
		case "script|exists":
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

// unpackScripts caches the scripts written by appendScripts. It reports whether they were intact.
func (srv *Server) unpackScripts(u *pack.Reader) bool {
	for u.More() && !u.Bad {
		if body := u.Bytes(); !u.Bad {
			srv.cacheScript(body)
		}
	}
	return !u.Bad
}

// cacheEvaluated caches the scripts that a transaction has run with EVAL on another node.
func (srv *Server) cacheEvaluated(queue []queued) {
	for _, q := range slices.Backward(queue) {
		switch q.cmd.FullName() {
		case "eval", "eval_ro":
			srv.cacheScript(q.args[1])
		case "script|flush":
			return
		}
	}
}

func (srv *Server) cacheScript(body []byte) {
	_, _ = srv.scripts.Eval(body) // the call that runs the script reports a compile error
}
