package clusteradmin

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/meta"
)

func TestCommitRetriesOnlyChangesThatWereNotApplied(t *testing.T) {
	for _, tc := range []struct {
		failure error
		lasts   time.Duration
		want    error
	}{
		{cluster.ErrNotLeader, time.Second, nil},
		{cluster.ErrBusy, time.Second, nil},
		{cluster.ErrUnsent, time.Second, nil},
		{cluster.ErrNotLeader, 2 * leaderTimeout, cluster.ErrNotLeader},
		{cluster.ErrUnknown, time.Millisecond, cluster.ErrUnknown},
		{meta.ErrNoNode, time.Millisecond, meta.ErrNoNode},
	} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			propose := func(_ meta.Command, done func(error)) {
				if time.Since(start) < tc.lasts {
					done(tc.failure)
					return
				}
				done(nil)
			}
			if err := commit(propose, meta.Command{}); !errors.Is(err, tc.want) {
				t.Errorf("%q for %v: got %v, want %v", tc.failure, tc.lasts, err, tc.want)
			}
		})
	}
}

func TestCommitWithoutAReplyHasAnUnknownOutcome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if err := commit(func(meta.Command, func(error)) {}, meta.Command{}); !errors.Is(err, cluster.ErrUnknown) {
			t.Errorf("got %v, want %v", err, cluster.ErrUnknown)
		}
	})
}
