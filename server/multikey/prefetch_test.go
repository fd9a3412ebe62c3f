package multikey

import (
	"bytes"
	"strings"
	"testing"

	"github.com/cachedserver/cached/protocol"
)

func TestReadCopyRepliesLikeTheOriginalUnlessItIsLarge(t *testing.T) {
	n := newPartitioned(t)
	for _, line := range []string{"SET string v PX 1", "HSET hash a 1", "HPEXPIRE hash 9 FIELDS 1 a", "RPUSH list a b", "SADD set a", "ZADD zset 1 a", "SETRANGE large 5000 x"} {
		n.line("%s", line)
	}
	for _, key := range strings.Fields("string hash list set zset absent large") {
		for _, line := range []string{"GET k", "EXISTS k", "TYPE k", "HMGET k a b", "LRANGE k 0 -1", "SISMEMBER k a", "ZSCORE k a"} {
			args := bytes.Fields([]byte(line))
			args[1] = []byte(key)
			c := n.call(n.table.Lookup(args[0]), args, new(protocol.Writer))
			c.Now += 500 // the coordinator's clock may be ahead
			want := n.do(args)
			if key == "large" {
				want = nil
			}
			if got := n.runner.ReadCopy(&c.Call, n.step(0, PrefetchCall(args[1])...)); !ReadsCopy(c.Cmd, args) || !bytes.Equal(got, want) {
				t.Errorf("%q returned %q, want %q", args, got, want)
			}
		}
	}
}
