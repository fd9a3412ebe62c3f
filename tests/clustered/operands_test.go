package clustered

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

func TestOneLeaderStoresTheSameResultsAsStandalone(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	leader := testcluster.Run(t, testcluster.Options{Nodes: 1, Args: []string{"--replicas", "1"}}).Node(0).Client(t)
	_, standalone := harness.StartCached(t)
	for _, line := range []string{
		"SADD a 1 2 3", "SADD b 2 3 4", "SINTERSTORE c a b", "SUNIONSTORE b a c", "SORT b STORE d", "LRANGE d 0 -1",
		"SINTERSTORE c a d", "MULTI", "SADD a 9", "ZUNIONSTORE d 2 a c", "SREM a 9", "ZRANGE d 0 -1 WITHSCORES", "EXEC",
		"SDIFFSTORE c a b", "EXISTS c", "PFADD p x", "PFADD q y", "PFMERGE r p q", "PFCOUNT p r", "RENAME d a", "ZCARD a",
	} {
		args := strings.Fields(line)
		if got, want := fmt.Sprint(leader.Do(args...)), fmt.Sprint(standalone.Do(args...)); got != want {
			t.Errorf("%s: got %s, want %s", line, got, want)
		}
	}
}
