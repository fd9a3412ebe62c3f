package stack

import (
	"context"
	"errors"
	"testing"
)

func TestUntilSuccessReportsLastCompletedAttempt(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	attempts := 0
	err := untilSuccess(ctx, "the mirror", func() error {
		if attempts++; attempts == 1 {
			return errors.New("NOPERM")
		}
		cancel()
		return ctx.Err()
	})
	const want = "interrupted while waiting for the mirror. Last error: NOPERM"
	if !errors.Is(err, context.Canceled) || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}
