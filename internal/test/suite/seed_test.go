package suite

import "testing"

func TestASeedIsNewUnlessItIsGiven(t *testing.T) {
	t.Setenv("TEST_SEED", "")
	if first, second := Seed(t), Seed(t); first == second {
		t.Errorf("the seed is %d twice", first)
	}
	t.Setenv("TEST_SEED", "7")
	if got := Seed(t); got != 7 {
		t.Errorf("the seed is %d, want 7", got)
	}
}
