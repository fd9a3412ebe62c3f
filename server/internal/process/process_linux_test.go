package process

import "testing"

func TestUsageIsReported(t *testing.T) {
	if u := Read(); u.RSS <= 0 {
		t.Errorf("usage %+v", u)
	}
	if rss, fileBacked := Resident(); fileBacked > rss {
		t.Errorf("%d of %d resident bytes are file-backed", fileBacked, rss)
	}
}
