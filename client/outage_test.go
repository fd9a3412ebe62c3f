package client

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestPatienceLetsAHungServerDelayOnlyTheFirstCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const commandTimeout = 3 * time.Second
		s := outage{patience: 4 * time.Second}
		hang := func(ctx context.Context) error {
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-time.After(commandTimeout):
				return ErrAmbiguous
			}
		}
		expect := func(ctx context.Context, least, most time.Duration) {
			t.Helper()
			began := time.Now()
			err := s.do(ctx, hang)
			if took := time.Since(began); err == nil || took < least || took > most {
				t.Errorf("got %v after %s, want an error after %s to %s", err, took, least, most)
			}
		}
		canceled, cancel := context.WithCancel(t.Context())
		cancel()
		for range 2 { // a reply restores the patience for the next outage
			expect(t.Context(), s.patience, commandTimeout+s.patience+outagePause+probeTimeout)
			expect(canceled, 0, 0)
			expect(t.Context(), probeTimeout, probeTimeout)
			if err := s.do(t.Context(), func(context.Context) error { return nil }); err != nil {
				t.Fatal(err)
			}
		}
	})
}
