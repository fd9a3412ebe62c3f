package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/port"
)

func TestMissingServerIsExplained(t *testing.T) {
	unused, err := port.Free()
	if err != nil {
		t.Fatal(err)
	}
	err = run(t.Context(), fmt.Sprint("redis://127.0.0.1:", unused))
	if err == nil || !strings.Contains(err.Error(), "go run ./cmd/cached") {
		t.Errorf("got %v, want an error that says how to start a server", err)
	}
}
