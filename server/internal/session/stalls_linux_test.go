package session_test

import (
	"fmt"
	"sync"
	"testing"

	"github.com/cachedserver/cached/server/internal/servertest"
)

func TestLockedStripeDelaysOnlyItsClients(t *testing.T) {
	srv := start(t, "--maxmemory", "1gb")
	free := "free"
	for i := 0; srv.Keyspace.StripeOf(0, []byte(free)) == srv.Keyspace.StripeOf(0, []byte("locked")); i++ {
		free = fmt.Sprint("free", i)
	}
	holder := srv.Keyspace.View()
	holder.LockKey([]byte("locked"))
	unlock := sync.OnceFunc(holder.Unlock)
	defer unlock()

	first := dial(t, srv)
	first.Send("INCR locked")
	servertest.Eventually(t, "the command stalls", srv.Network.Stalled)
	for range srv.Network.Loops() { // connections are assigned to the loops in turn
		dial(t, srv).Expect("PING", "PONG", "SET "+free+" v", "OK", "GET "+free, "v",
			`EVAL "for i=1,2 do end return redis.call('GET',KEYS[1])" 1 `+free, "v")
	}

	// A stalled call would hold back the replies that precede the waiting command.
	plain, multi := dial(t, srv), dial(t, srv)
	plain.Send("PING", "INCR locked")
	plain.Reply()
	multi.Send("MULTI", "INCR locked", "EXEC")
	multi.Reply()
	multi.Reply()

	unlock()
	for _, c := range []*client{first, plain, multi} {
		c.Reply()
	}
	first.Expect("GET locked", "3")
}
