package placement

import (
	"strings"
	"testing"
)

func TestWhyNoCapacity(t *testing.T) {
	for _, x := range []struct {
		partitions int
		zones      string
		memory     int64
		want       string
	}{
		{16, "aaa", 9000, ""},
		{16, "abcbc", 9000, ""},
		{16, "abc", 9000, `zone "b" has the least memory`},
		{16, "aaaaaaaa", 9000, "still stores 6 of 16"},
		{16, "aaa", 200, "too small"},
		{1, "aaa", 9000, "more nodes than its 3 replicas"},
	} {
		f := newFleet(t, x.partitions, 3, x.zones, 9000)
		id := f.start("", "a", x.memory)
		f.settle()
		if got := WhyNoCapacity(f.state, f.seen.Memory, id); !strings.Contains(got, x.want) || x.want == "" && got != "" {
			t.Errorf("%+v: got %q", x, got)
		}
	}
}

func TestNodeThatCompletesASmallZoneAddsNoCapacity(t *testing.T) {
	f := newFleet(t, 16, 3, "ababab", 1120)
	f.start("", "c", 1120)
	id := f.start("", "c", 1120)
	f.settle()
	if got := WhyNoCapacity(f.state, f.seen.Memory, id); !strings.Contains(got, `zone "c"`) {
		t.Errorf("got %q", got)
	}
}
