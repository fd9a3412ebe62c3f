package mirror

import (
	"slices"
	"testing"
)

// TestAFullQueueIsNoticedOnce: whoever takes what is queued learns that something is missing, however much was
// queued before and behind it.
func TestAFullQueueIsNoticedOnce(t *testing.T) {
	pt := &partition{listening: true}
	for range mostQueued + 1 {
		pt.add(change{key: "k"}, mostBytes)
	}
	pt.add(change{key: "behind"}, mostBytes)
	if list, whole := pt.take(); whole || len(list) > 0 {
		t.Errorf("%d changes of a queue that was full, whole: %t", len(list), whole)
	}
	pt.add(change{key: "later"}, mostBytes)
	pt.putBack([]change{{key: "earlier"}})
	list, whole := pt.take()
	if !whole || !slices.EqualFunc(list, []string{"earlier", "later"}, func(c change, key string) bool { return c.key == key }) {
		t.Errorf("%v, whole: %t", list, whole)
	}
}
