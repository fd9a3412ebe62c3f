package suite

import (
	"os"
	"testing"
)

// Partitions returns the partitions setting for a test that works on two layouts but has time for one.
// It returns usual, except in nightly and soak runs, where Seed chooses. See PartitionsBySeed.
func Partitions(t testing.TB, usual, other string) string {
	t.Helper()
	seed := uint64(1)
	if Nightly(0, 1) == 1 {
		seed = Seed(t)
	}
	return PartitionsBySeed(t, seed, usual, other)
}

// PartitionsBySeed chooses a partitions setting by the parity of seed, and logs it.
// The variable TEST_PARTITIONS overrides the seed if it names one of the two settings.
func PartitionsBySeed(t testing.TB, seed uint64, odd, even string) string {
	t.Helper()
	chosen := []string{even, odd}[seed%2]
	switch given := os.Getenv("TEST_PARTITIONS"); given {
	case odd, even:
		chosen = given
	case "", "1", "16", "auto":
	default:
		t.Fatalf("TEST_PARTITIONS must be 1, 16 or auto, not %q", given)
	}
	t.Logf("TEST_PARTITIONS=%s", chosen)
	return chosen
}
