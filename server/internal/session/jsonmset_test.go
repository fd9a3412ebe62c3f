package session_test

import (
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/protocol"
)

func TestJSONMSetAcrossPartitionsIsRefusedAsAWhole(t *testing.T) {
	suite.Long(t)
	synctest.Test(t, func(t *testing.T) {
		d := &sizedDeployment{virtualNodes: startVirtual(t, 3, "--maxmemory", "256mb", "--leaders-follow-traffic", "no")}
		defer d.close()
		d.client = d.clients[0]
		d.awaitSpreadLeaders()
		for _, sameLeader := range []bool{true, false} {
			small, many := homeTag+"small", d.tagOfAnotherPartition(sameLeader)+"many"
			d.must("JSON.SET", small, "$", "[0]")
			d.must("JSON.SET", many, "$", "["+strings.Repeat("0,", 2999)+"0]")
			tooLarge := []string{many, "$[*]", strconv.Quote(strings.Repeat("v", 100_000))}
			call := append([]string{"JSON.MSET", small, "$[0]", "1"}, tooLarge...)
			for _, pipeline := range [][][]string{
				{call},
				{append(append([]string{"JSON.MSET"}, tooLarge...), small, "$[0]", "1")},
				{{"MULTI"}, call, {"EXEC"}},
				{append([]string{"EVAL", "return redis.pcall(unpack(ARGV))", "2", small, many}, call...)},
			} {
				if reply := protocol.Format(d.exchange(encode(pipeline...), len(pipeline))); !strings.Contains(reply, "OOM") {
					t.Errorf("%s replied %s, want an OOM error", pipeline[0][0], reply)
				}
				if got := d.must("JSON.GET", small).Str; string(got) != "[0]" {
					t.Fatalf("after the refused %s, the other document is %s", pipeline[0][0], got)
				}
			}
		}
	})
}
