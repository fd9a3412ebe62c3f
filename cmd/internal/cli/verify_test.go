package cli

import (
	"testing"

	"github.com/cachedserver/cached/server/shard/verify"
)

func TestVerifiedDetailsStartsWithTheProblem(t *testing.T) {
	silent := []verify.VerifiedReplica{{Node: "n2", State: "silent"}}
	for want, v := range map[string]verify.Verification{
		"n2 was not compared because it did not reply": {Replicas: silent},
		"the leader changed":                           {Replicas: silent, Why: "the leader changed"},
		"resyncing n2 because it is empty; n1 and n3 match": {Replicas: []verify.VerifiedReplica{
			{Node: "n1", State: verify.Same},
			{Node: "n2", State: verify.Differs, What: "it is empty", Anew: true},
			{Node: "n3", State: verify.Same},
		}},
	} {
		if got := verifiedDetails(v); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
