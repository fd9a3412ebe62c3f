package expiry

import (
	"slices"
	"testing"
	"time"
)

func TestCheckGroupsNodesAndSortsByExpiry(t *testing.T) {
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	in := func(d time.Duration) Certificate { return Certificate{Serial: "01", NotAfter: now.Add(d)} }
	got := Check(map[string]Set{
		"a": {Server: in(Notice), CA: in(-day)},
		"b": {Server: in(Notice + time.Second), Cluster: in(0)},
		"c": {Server: in(Notice - time.Second), Client: in(time.Hour)},
		"d": {},
	}, now)
	for i := range got {
		got[i].Remedy = ""
	}
	want := []Finding{
		{What: "a CA certificate of a has expired", Due: true},
		{What: "the cluster certificate of b has expired", Due: true, Failing: true},
		{What: "the client certificate of c expires on 2030-01-01 at 01:00 UTC, in less than 2 days", Due: true},
		{What: "the server certificate of c expires on 2030-01-30, in 29 days", Due: true},
		{What: "the server certificate of a, b expires on 2030-01-31, in 30 days"},
	}
	if !slices.Equal(got, want) {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
}
