package tests

import (
	"crypto/sha1"
	"fmt"
	"testing"

	"github.com/cachedserver/cached/tests/peer"
	"github.com/cachedserver/cached/tests/suite"
	"github.com/cachedserver/cached/tests/testcluster"
)

func TestEvalSHAWorksOnEveryPartitionAfterEval(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	nodes := testcluster.Run(t, testcluster.Options{Nodes: 3})
	if err := nodes.AwaitSettled(testcluster.Timeout); err != nil {
		t.Fatal(err)
	}
	admin, limited := nodes.Node(0).Client(t), nodes.Node(0).Client(t)
	must(t, admin, "ACL", "SETUSER", "limited", "on", "nopass", "~*", "+@all", "-eval")
	must(t, limited, "AUTH", "limited", "any")
	run := func(c *peer.Client, inMulti bool, args ...string) any {
		if !inMulti {
			return must(t, c, args...)
		}
		must(t, c, "MULTI")
		must(t, c, args...)
		return must(t, c, "EXEC").([]any)[0]
	}
	for i := range 64 {
		evalInMulti, evalSHAInMulti := i&1 != 0, i&2 != 0
		body := fmt.Sprintf("return redis.call('INCRBY', KEYS[1], %d)", i)
		run(admin, evalInMulti, "EVAL", body, "1", fmt.Sprint("first", i))
		hash := fmt.Sprintf("%x", sha1.Sum([]byte(body)))
		if got := run(limited, evalSHAInMulti, "EVALSHA", hash, "1", fmt.Sprint("second", 7*i)); got != int64(i) {
			t.Errorf("EVAL in MULTI: %v, EVALSHA in MULTI: %v: got %v, want %d", evalInMulti, evalSHAInMulti, got, i)
		}
	}
}
