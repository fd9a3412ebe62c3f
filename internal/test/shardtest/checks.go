package shardtest

import (
	"testing"
	"testing/synctest"
)

// Equal stops the test if got differs from want.
func Equal[T comparable](t *testing.T, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("got %+v, want %+v", got, want)
	}
}

// Only returns the element of a list that must have exactly one.
func Only[T any](t *testing.T, list []T) T {
	t.Helper()
	if len(list) != 1 {
		t.Fatalf("%T has %d elements, want 1", list, len(list))
	}
	return list[0]
}

// Go calls f on another goroutine. The channel receives its result.
func Go[T any](f func() T) <-chan T {
	result := make(chan T, 1)
	go func() { result <- f() }()
	return result
}

// Ready returns a result that must arrive in a buffered channel before any time passes.
func Ready[T any](t *testing.T, result <-chan T) T {
	t.Helper()
	if synctest.Wait(); len(result) == 0 {
		t.Fatal("the result has not arrived")
	}
	return <-result
}

// Pending stops the test if a result has arrived in a buffered channel.
func Pending[T any](t *testing.T, result <-chan T) {
	t.Helper()
	if synctest.Wait(); len(result) > 0 {
		t.Fatalf("the result has arrived too early: %v", <-result)
	}
}
