package ratelimit

import (
	"fmt"
	"testing"
	"time"
)

func attempt(user, password string) Attempt {
	return Attempt{From: one, User: []byte(user), Password: []byte(password)}
}

func expectDelay(t *testing.T, l *Logins, a Attempt, now time.Time, want time.Duration) {
	t.Helper()
	if got := l.Delay(a, now); got != want {
		t.Errorf("user %s with password %s from %v waits %v, want %v", a.User, a.Password, a.From, got, want)
	}
}

func TestGuessesDelayOnlyTheirUserAndAddress(t *testing.T) {
	var l Logins
	now := time.Unix(1000, 0)
	for i := range 100 {
		l.Failed(attempt("admin", fmt.Sprint("guess", i)), now)
	}
	expectDelay(t, &l, attempt("admin", "untried"), now, longest)
	expectDelay(t, &l, attempt("web", "secret"), now, 0)
	expectDelay(t, &l, Attempt{From: other, User: []byte("admin")}, now, 0)
	expectDelay(t, &l, attempt("admin", "untried"), now.Add(8*time.Second), 0)
}

func TestOutdatedPasswordsDelayOnlyThemselves(t *testing.T) {
	var l Logins
	now := time.Unix(1000, 0)
	for range 1000 {
		now = now.Add(10 * time.Millisecond)
		l.Failed(attempt("default", "old"), now)
		l.Failed(attempt("default", "older"), now)
	}
	expectDelay(t, &l, attempt("default", "old"), now, longest)
	expectDelay(t, &l, attempt("default", "current"), now, 0)
	expectDelay(t, &l, attempt("web", "old"), now, 0)
}

func TestOnePasswordForManyUsersDelaysTheAddress(t *testing.T) {
	var l Logins
	now := time.Unix(1000, 0)
	for i := range 1000 {
		l.Failed(attempt(fmt.Sprint("user", i), "123456"), now)
	}
	expectDelay(t, &l, attempt("untried", "123456"), now, longest)
	if f := l.addresses.from[one].logins; len(f.users) != perAddress || len(f.passwords) != perAddress {
		t.Errorf("%d users and %d passwords are remembered, want %d of each", len(f.users), len(f.passwords), perAddress)
	}
}

// A guesser on one connection waits out each delay, and sends other attempts between its guesses.
func TestOtherAttemptsDoNotSpeedUpGuessing(t *testing.T) {
	const seconds = 300
	for _, names := range []int{0, 1, perAddress - 1, perAddress, 3 * perAddress} {
		for _, repeat := range []bool{false, true} {
			var l Logins
			now := time.Unix(1000, 0)
			try := func(user, password string) {
				a := attempt(user, password)
				now = now.Add(l.Delay(a, now) + 100*time.Microsecond)
				l.Failed(a, now)
			}
			guesses := 0
			for end := now.Add(seconds * time.Second); now.Before(end); guesses++ {
				try("admin", fmt.Sprint("guess", guesses))
				for i := range names {
					password := fmt.Sprint(guesses)
					if repeat {
						password = "same"
					}
					try(fmt.Sprint("user", i), password)
				}
			}
			if limit := 2 * (seconds + most); guesses > limit {
				t.Errorf("with %d other names (repeated: %v): %d guesses in %d s, want at most %d", names, repeat, guesses, seconds, limit)
			}
		}
	}
}
