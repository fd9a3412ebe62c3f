package cli

import (
	"testing"

	"github.com/cachedserver/cached/server/shard"
)

func TestVerifiedDetailsStartsWithTheProblem(t *testing.T) {
	silent := []shard.VerifiedReplica{{Node: "n2", State: "silent"}}
	for want, v := range map[string]shard.Verification{
		"n2 was not compared because it did not reply": {Replicas: silent},
		"the leader changed":                           {Replicas: silent, Why: "the leader changed"},
		"resyncing n2 because it is empty; n1 and n3 match": {Replicas: []shard.VerifiedReplica{
			{Node: "n1", State: shard.Same},
			{Node: "n2", State: shard.Differs, What: "it is empty", Anew: true},
			{Node: "n3", State: shard.Same},
		}},
	} {
		if got := verifiedDetails(v); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
