package config

import (
	"errors"
	"testing"
)

// Readers take no lock but mu, so a callback that finds mu free can call any of them.
func TestCallbacksCanReadTheConfiguration(t *testing.T) {
	c, calls := fresh(t), 0
	read := func(_, _ *Value) error {
		if !c.mu.TryLock() {
			t.Fatal("a callback runs under the readers' mutex")
		}
		c.mu.Unlock()
		calls++
		if given, changed := c.Given("hz"), c.Int("hz") == 20; given != changed {
			t.Errorf("hz is %d, but Given returns %v", c.Int("hz"), given)
		}
		return c.Check([]string{"save", ""}, true)
	}
	c.OnCheck("hz", read)
	c.OnChange("hz", read)
	c.OnChanges([]string{"hz"}, func() error { return errors.Join(read(nil, nil), errors.New("refused")) })
	if err := c.Set([]string{"hz", "20"}, true); err == nil || calls != 4 {
		t.Errorf("Set returned %v after %d calls; want an error after a check, two hooks and a rollback", err, calls)
	}
}
