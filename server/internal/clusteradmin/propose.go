package clusteradmin

import (
	"errors"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
)

const (
	// leaderTimeout outlasts an election or a leadership transfer in the metadata group.
	leaderTimeout = 2 * time.Second
	retryInterval = 20 * time.Millisecond
)

// commit proposes a metadata change and waits for the outcome. While the leader changes, it retries
// after the errors that prove that the change was not applied.
func commit(propose func(meta.Command, func(error)), change meta.Command) error {
	start, timeout := time.Now(), time.After(changeTimeout)
	done := make(chan error, 1)
	for {
		propose(change, func(err error) { done <- err })
		select {
		case err := <-done:
			retryable := errors.Is(err, cluster.ErrNotLeader) || errors.Is(err, cluster.ErrBusy) || errors.Is(err, cluster.ErrUnsent)
			if !retryable || time.Since(start) >= leaderTimeout {
				return err
			}
		case <-timeout:
			return cluster.ErrUnknown
		}
		time.Sleep(retryInterval)
	}
}
