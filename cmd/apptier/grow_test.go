package main

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/cmd/apptier/internal/stack"
	"github.com/cachedserver/cached/internal/test/suite"
)

func TestGrowNamesAProcessThatDiesAndCanBeRetried(t *testing.T) {
	suite.Long(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	s, err := stack.Up(ctx, stack.Options{Stage: 1, Photos: 20})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()

	grown := make(chan error, 1)
	go func() { grown <- s.Grow(ctx) }()
	for len(s.Nodes()) == 0 && ctx.Err() == nil {
		time.Sleep(time.Millisecond)
	}
	node, web := s.Nodes()[0], s.Webs()[0].Done()
	node.Kill()
	if err := <-grown; err == nil || !strings.Contains(err.Error(), "start cache-1") || ctx.Err() != nil {
		t.Fatalf("got %v, want an error that names cache-1 before the timeout", err)
	}

	if err := node.Start(); err != nil {
		t.Fatal(err)
	}
	if err := s.Grow(ctx); err != nil || s.Stage() != 2 {
		t.Fatalf("the retry has reached stage %d: %v", s.Stage(), err)
	}
	select {
	case <-web:
	default:
		t.Error("the web server was not restarted, so it does not use the cache")
	}
}
