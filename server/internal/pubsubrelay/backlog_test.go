package pubsubrelay

import (
	"testing"
	"time"

	"github.com/cachedserver/cached/server/pubsub"
)

func TestBacklogResendsOrNamesTheLostBuckets(t *testing.T) {
	var b backlog
	for n := range 100 { // message n has time n and bucket n, and the last 40 fit
		b.add(record{[]byte{byte(n)}, time.Duration(n)}, n, 40*(1+recordOverhead))
	}
	for _, c := range []struct{ next, since, first, lostFrom int }{
		{60, 0, 60, 100}, {99, 0, 99, 100}, {0, 60, 60, 100}, {70, 80, 80, 100}, {59, 0, 100, 59}, {0, 50, 100, 50},
	} {
		var got, want pubsub.BucketSet
		for bucket := c.lostFrom; bucket < 100; bucket++ {
			want.Add(bucket)
		}
		first, lost := b.resume(uint64(c.next), time.Duration(c.since))
		if lost != nil {
			got = *lost
		}
		if int(first) != c.first || got != want || first < b.next && b.record(first).body[0] != byte(first) {
			t.Errorf("%+v: resumes at %d with the lost buckets %x", c, first, got[:13])
		}
	}
	b.expire(2 * keepFor)
	if _, lost := b.resume(99, 0); lost == nil || b.bytes != 0 || b.ring != nil {
		t.Errorf("after expiry: lost buckets %v, %d bytes, %d slots", lost, b.bytes, len(b.ring))
	}
}
