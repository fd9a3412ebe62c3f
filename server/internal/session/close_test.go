package session_test

import (
	"io"
	"sync"
	"testing"
)

// Near caches poll until the node closes their connections. The race detector checks that Close does not
// wait for workers that can still get jobs.
func TestCloseWhileClientsPoll(t *testing.T) {
	for range 20 {
		srv := start(t, "--save", "")
		c := dial(t, srv)
		c.Do("INVALIDATIONS")
		var client sync.WaitGroup
		client.Go(func() { _, _ = io.Copy(io.Discard, c.Conn) })
		for range 200 {
			c.Send("INVALIDATIONS")
		}
		if err := srv.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		client.Wait()
	}
}

func TestCloseDisconnectsClientsBeforeItWaitsForWorkers(t *testing.T) {
	srv := start(t, "--save", "")
	idle, release, closed := dial(t, srv), make(chan struct{}), make(chan error, 1)
	idle.Expect("PING", "PONG")
	srv.Readers.Go(func() { <-release })
	go func() { closed <- srv.Close(t.Context()) }()
	if !idle.Gone() {
		t.Error("a client could still send commands")
	}
	if len(closed) > 0 {
		t.Error("Close returned while a worker was running")
	}
	close(release)
	if err := <-closed; err != nil {
		t.Error(err)
	}
}
