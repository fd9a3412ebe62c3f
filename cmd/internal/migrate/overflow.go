package migrate

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/cachedserver/cached/internal/errcode"
	"github.com/cachedserver/cached/protocol"
)

// A source buffers the writes that a link has not read yet. If the buffer exceeds
// client-output-buffer-limit, the source closes the link without sending the reason.

const overflowCounter = "client_output_buffer_limit_disconnections" // since Redis 7.4

// overflowWatch holds the INFO fields of each source primary from before its link was opened.
type overflowWatch map[*node]fields

func (s *source) watchOverflows() overflowWatch {
	w := overflowWatch{}
	for _, sh := range s.shards {
		if w[sh.node] == nil {
			w[sh.node], _ = sh.node.info() //nolint:errcheck // without the fields, a failure is not explained
		}
	}
	return w
}

// explain adds the cause to the error that ended an attempt, if an output buffer overflowed.
func (w overflowWatch) explain(s *source, err error) error {
	for _, sh := range s.shards {
		if sh.link.Load() == nil {
			continue
		}
		cause := w.explainLink(sh)
		if cause == "" && sh.partition != "" {
			cause = explainFeed(sh, err)
		}
		if cause != "" {
			return fmt.Errorf("%w\n%s", err, cause)
		}
	}
	return err
}

func (w overflowWatch) explainLink(sh *shard) string {
	before := w[sh.node]
	now, err := sh.node.info()
	if err != nil || now["run_id"] != before["run_id"] {
		return ""
	}
	unread := now.int("master_repl_offset") - max(before.int("master_repl_offset"), sh.link.Load().Position().Offset)
	if sh.partition != "" { // INFO does not show the offsets of feeds
		unread = 0
	}
	limit := sh.node.replicaBufferLimit()
	closed := "closed"
	if _, counted := now[overflowCounter]; !counted && limit > 0 && unread > limit/2 { // the limit includes overhead
		closed = "probably closed"
	} else if now.int(overflowCounter) <= before.int(overflowCounter) {
		return ""
	}
	return fmt.Sprintf("The source %s %s the link because its replica output buffer overflowed: clients wrote faster than the migration could read. "+
		"Migrate when there are fewer writes, or raise the limit if the source has enough free memory, for example:\n"+
		"  CONFIG SET client-output-buffer-limit \"replica %dmb 0 0\"", sh.node.addr, closed, max(4*unread, 4*limit, 1<<30)>>20)
}

// replicaBufferLimit returns the lower of the hard and the soft limit, or 0 if there is no limit.
// It returns Redis's default if the server does not report the setting.
func (n *node) replicaBufferLimit() (limit int64) {
	const defaultSoftLimit = 64 << 20
	r, err := n.do("CONFIG", "GET", "client-output-buffer-limit")
	if err != nil || len(r.Elems) != 2 {
		return defaultSoftLimit
	}
	for class := range slices.Chunk(strings.Fields(string(r.Elems[1].Str)), 4) {
		if len(class) < 4 || class[0] != "slave" && class[0] != "replica" {
			continue
		}
		for _, text := range class[1:3] {
			if bytes, _ := protocol.ParseInt([]byte(text)); bytes > 0 && (limit == 0 || bytes < limit) {
				limit = bytes
			}
		}
	}
	return limit
}

// explainFeed handles the limit of a feed's own buffer. The node reports it unless the feed ends during its snapshot.
func explainFeed(sh *shard, err error) string {
	const advice = "Migrate when there are fewer writes, or raise the source's client-output-buffer-limit for replicas. Feeds may also use at most a quarter of maxmemory."
	if !sh.loaded() {
		if !errors.Is(err, io.ErrUnexpectedEOF) {
			return ""
		}
		return fmt.Sprintf("The log of %s has the cause. If the client \"reads too slowly\", the replica output buffer overflowed. %s", sh.node.addr, advice)
	}
	if _, ended := sh.end(); errcode.Is(ended, errcode.SlowReader) {
		return fmt.Sprintf("The source %s closed the link because its replica output buffer overflowed. %s", sh.node.addr, advice)
	}
	return ""
}
