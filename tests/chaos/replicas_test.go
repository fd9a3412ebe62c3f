package chaos

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/cachedserver/cached/server/shard"
	"github.com/cachedserver/cached/tests/testcluster"
)

// verifyFor is how long the replicas may take to become the same: copies may be under
// way yet.
const verifyFor = 30 * time.Second

// replicasDiffer has the nodes compare all replicas of all partitions, each at one
// place of its log. One that differs is trouble at once; one that cannot be compared
// yet is asked again.
func replicasDiffer(f *testcluster.Cluster) (trouble []string) {
	for end := time.Now().Add(verifyFor); ; time.Sleep(100 * time.Millisecond) {
		list, err := verified(f)
		if err != nil {
			trouble = []string{fmt.Sprintf("the replicas cannot be compared: %v", err)}
		} else {
			trouble = nil
		}
		for _, v := range list {
			if v.State == shard.Differs {
				return []string{fmt.Sprintf("replicas differ: %+v", v)}
			}
			if v.State != shard.Same {
				trouble = append(trouble, fmt.Sprintf("replicas were not all compared: %+v", v))
			}
		}
		if len(trouble) == 0 || time.Now().After(end) {
			return trouble
		}
	}
}

func verified(f *testcluster.Cluster) (list []shard.Verification, err error) {
	r, err := finally(f, "NODE", "VERIFY")
	if err != nil {
		return nil, err
	}
	return list, json.Unmarshal(r.Str, &list)
}
