package operations

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

func TestSlowLogOfAClusterHasTheCommandsThatRanLong(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	c := testcluster.Run(t, testcluster.Options{Nodes: 3})
	wantReply(t, c.Node(0), "CONFIG SET slowlog-log-slower-than 1000", "OK")
	const fill = "for i = 1, 50000 do redis.call('RPUSH', KEYS[1], i * 7919 % 50000) end"
	for i, n := range c.Nodes() {
		list := fmt.Sprint("{k}list", i)
		for _, args := range [][]string{{"EVAL", fill, "1", list}, {"SORT", list, "ALPHA", "STORE", "{k}sorted"}} {
			_, err := n.Do(args...)
			noError(t, err)
			var logs strings.Builder
			for _, n := range c.Nodes() {
				log, err := n.Do("SLOWLOG", "GET", "-1")
				noError(t, err)
				fmt.Fprintf(&logs, "%s\n", log)
			}
			if want := strings.Join(args, " "); !strings.Contains(logs.String(), want) {
				t.Errorf("no slow log has %s:\n%s", want, &logs)
			}
		}
	}
}
