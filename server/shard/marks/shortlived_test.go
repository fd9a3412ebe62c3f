package marks

import "testing"

// Under a steady stream of such changes, those that were confirmed long ago must not count.
func TestOnlyUnconfirmedShortLivesCountAsExpired(t *testing.T) {
	var u shortLivedMarks
	const life = 10
	for order := uint64(1); order <= 100; order++ { // one change at each time
		now := int64(order)
		u.note(order, now+life)
		u.confirm(order - 1)
		if got := u.expired(now); got != 0 {
			t.Fatalf("at %d change %d counts as expired", now, got)
		}
	}
	if got := u.expired(100 + life); got != 100 {
		t.Errorf("when all have expired, the last change is %d", got)
	}
	if u.confirm(100); u.expired(1000) != 0 {
		t.Error("a confirmed change counts")
	}
}
