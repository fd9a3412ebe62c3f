package writerules

import (
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
)

func TestRollbackAndRestartOfACluster(t *testing.T) {
	suite.Long(t)
	d := deploy(t, 3, rand.New(rand.NewPCG(1, 1)))
	t.Run("RolledBackWritesPublishNoEvents", d.checkRolledBackEvents)
	t.Run("PipelinedPrefixRulesSurviveARestart", d.checkPipelinedPrefixRules)
}

// A rule must also reach the cluster's metadata, because a new leader restores the rules from there.
func (d *deployment) checkPipelinedPrefixRules(t *testing.T) {
	const rules = 10
	for i := range rules {
		prefix := strconv.Itoa(i) + ":"
		d.admin().must("PREFIX", "DEL", prefix)
		replies := d.admin().pipeline(call{"INCR", prefix}, call{"PREFIX", "SET", prefix, "TTL", "1000"}, call{"INCR", prefix})
		if got := text(replies...); got != "1 OK 2" {
			t.Errorf("the pipeline returned %q, want 1 OK 2", got)
		}
	}
	d.crash()
	if got := len(d.admin().must("PREFIX", "LIST").Elems); got != rules {
		t.Errorf("%d of %d rules are left", got, rules)
	}
}
