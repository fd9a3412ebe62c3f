package recorder

import (
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/server/activity"
)

func TestLayoutEventsNameTheKind(t *testing.T) {
	plain, split := layout.NewCluster(layout.Unsplit()), layout.New(layout.SplitCount)
	cached := plain.WithCache(1, []int{1})
	for want, change := range map[string][2]*layout.Cluster{
		"the cluster was split into 16 partitions":                {plain, plain.WithDurable(split)},
		"the durable data was split into 16 partitions":           {cached, cached.WithDurable(split)},
		"the cache was split into 16 partitions":                  {cached, cached.WithCache(16, []int{1})},
		"database 1 became a cache database, and started empty":   {plain, cached},
		"database 1 became a durable database, and started empty": {cached, cached.WithCache(1, nil)},
	} {
		var events activity.Events
		noteLayout(&events, time.Now(), change[0], change[1])
		reports, _ := events.Since(0)
		if len(reports) != 1 || reports[0].Text != want {
			t.Errorf("got %+v, want %q", reports, want)
		}
	}
}
