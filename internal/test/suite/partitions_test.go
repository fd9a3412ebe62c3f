package suite

import "testing"

func TestPartitionsFollowTheSeedOnlyAtNight(t *testing.T) {
	t.Setenv(variable, "")
	for _, tc := range []struct{ nightly, seed, given, want string }{
		{"", "2", "", "16"},
		{"", "3", "auto", "auto"},
		{"1", "2", "", "auto"},
		{"1", "3", "", "16"},
		{"1", "2", "16", "16"},
		{"1", "2", "1", "auto"},
	} {
		t.Setenv("NIGHTLY", tc.nightly)
		t.Setenv("TEST_SEED", tc.seed)
		t.Setenv("TEST_PARTITIONS", tc.given)
		if got := Partitions(t, "16", "auto"); got != tc.want {
			t.Errorf("%+v: got %s", tc, got)
		}
	}
}
