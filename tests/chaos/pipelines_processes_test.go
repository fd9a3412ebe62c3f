package chaos

import (
	"bytes"
	"crypto/sha1"
	"fmt"
	"slices"
	"strings"

	"github.com/cachedserver/cached/protocol"
)

// appendScript is equivalent to request.commands.
const appendScript = `local lengths = {}
for i, key in ipairs(KEYS) do
  lengths[i] = ARGV[1] == '' and redis.call('STRLEN', key) or redis.call('APPEND', key, ARGV[1])
end
return lengths`

var (
	appendSHA  = fmt.Sprintf("%x", sha1.Sum([]byte(appendScript)))
	unknownSHA = strings.Repeat("0", 40)
)

func isNoScript(r protocol.Reply) bool {
	return r.Kind == protocol.ErrorKind && bytes.HasPrefix(r.Str, []byte("NOSCRIPT"))
}

func (w *worker) send(pipeline []*request) {
	conn := w.conn
	var commands [][]string
	var last []int // the index of each request's last command
	for _, r := range pipeline {
		commands = append(commands, w.commandsOf(r)...)
		last = append(last, len(commands)-1)
	}
	replies, outcomes := w.pipeline(commands)
	for i, r := range pipeline {
		r.setReply(replies[last[i]], outcomes[last[i]])
		if r.kind == scriptRequest && r.outcome == done {
			conn.hasScript = true
		} else if isNoScript(replies[last[i]]) && conn.hasScript && !slices.Contains(commands[last[i]], unknownSHA) {
			w.notes.strange("node %d: NOSCRIPT for a script that the connection has already run", w.node)
		}
	}
}

// commandsOf encodes a request. A few scripts are unknown, so that NOSCRIPT occurs within pipelines.
func (w *worker) commandsOf(r *request) [][]string {
	switch r.kind {
	case plainRequest:
		return r.commands()
	case execRequest:
		return slices.Concat([][]string{{"MULTI"}}, r.commands(), [][]string{{"EXEC"}})
	}
	script := []string{"EVALSHA", appendSHA}
	switch w.rnd.IntN(16) {
	case 0:
		script[1] = unknownSHA
	case 1, 2:
		script = []string{"EVAL", appendScript}
	}
	return [][]string{slices.Concat(script, []string{fmt.Sprint(len(r.keys))}, r.keys, []string{r.token})}
}
