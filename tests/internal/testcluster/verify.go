package testcluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/cachedserver/cached/server/shard/verify"
)

// VerifyReplicas checks with NODE VERIFY that the replicas of each partition hold the same data.
// A difference fails immediately. It waits only for replicas that cannot be compared yet.
func (c *Cluster) VerifyReplicas(timeout time.Duration) error {
	var difference error
	nodes := c.responsive()
	err := await(nodes[:min(1, len(nodes))], "a comparison of all replicas", timeout, func(n *Node) error {
		reply, err := n.Do("NODE", "VERIFY")
		if err != nil {
			return err
		}
		var results []verify.Verification
		if err := json.Unmarshal(fmt.Append(nil, reply), &results); err != nil {
			return err
		}
		var unfinished error
		for _, v := range results {
			if v.State == verify.Differs {
				difference = fmt.Errorf("replicas differ: %+v", v)
				return nil // NODE VERIFY repairs the replica, so a retry would hide the difference
			}
			if v.State != verify.Same {
				unfinished = fmt.Errorf("not all replicas were compared: %+v", v)
			}
		}
		return unfinished
	})
	return errors.Join(err, difference)
}
