package dataimport

import (
	"context"
	"errors"
	"testing"

	"github.com/cachedserver/cached/server/config"
	"github.com/cachedserver/cached/server/persist"
)

// fakeNode has a pending import that fails with err, or that runs until it is cancelled if err is nil.
type fakeNode struct{ err error }

func (fakeNode) ImportPending() bool { return true }

func (n fakeNode) Import(ctx context.Context, _ func() error) (bool, error) {
	if n.err != nil {
		return false, n.err
	}
	<-ctx.Done()
	return false, ctx.Err()
}

type fakeShutdown struct{ requested bool }

func (s *fakeShutdown) RequestNow() { s.requested = true }

func TestFailedImportShutsDownAndIsReportedOnce(t *testing.T) {
	shutdown, cause := new(fakeShutdown), errors.New("corrupt file")
	i := New(Options{Config: config.New(), Shutdown: shutdown})
	i.Start(fakeNode{cause}, persist.Files{})
	if !i.DelaysStartup() {
		t.Error("the import of a first node does not delay startup")
	}
	if err := i.Await(); !errors.Is(err, cause) || !shutdown.requested {
		t.Errorf("Await returned %v; shutdown requested: %v", err, shutdown.requested)
	}
	if err := i.Stop(); err != nil || i.DelaysStartup() {
		t.Errorf("Stop returned %v; startup delayed: %v", err, i.DelaysStartup())
	}
}

func TestStopIsNotAFailure(t *testing.T) {
	shutdown := new(fakeShutdown)
	i := New(Options{Config: config.New(), Shutdown: shutdown})
	i.Start(fakeNode{}, persist.Files{})
	if err := i.Stop(); err != nil || shutdown.requested {
		t.Errorf("Stop returned %v; shutdown requested: %v", err, shutdown.requested)
	}
}
