package replication

import (
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

func TestTagWithAMirroredPrefixIsNotAKey(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	if suite.RunsAlone(t) {
		return
	}
	l := connectClusters(t, testcluster.RunInProcess(t, "--cluster-write-timeout", "60"), lone(t))
	l.add(t, "PREFIX user:")
	l.away.Run(t, "SET user:a theirs; SET user:b theirs")
	l.home.Run(t, "INVALIDATETAG user:a; MULTI; INVALIDATETAG user:b; EXEC")
	l.home.Each(t, 100, "SET user:%d new")
	l.settle(t)
	harness.Expect(t, l.away, "DBSIZE", "(integer) 102")
	if got := l.home.Do(t, "NODE VERIFY"); strings.Contains(got, "differ") {
		t.Error(got)
	}
}
