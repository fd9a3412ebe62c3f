package server

import (
	"fmt"
	"sync"
	"testing"
)

func TestLockedStripeDelaysOnlyItsClients(t *testing.T) {
	srv := start(t, "--maxmemory", "1gb")
	free := "free"
	for i := 0; srv.ks.StripeOf([]byte(free)) == srv.ks.StripeOf([]byte("locked")); i++ {
		free = fmt.Sprint("free", i)
	}
	holder := srv.ks.View()
	holder.LockKey([]byte("locked"))
	unlock := sync.OnceFunc(holder.Unlock)
	defer unlock()

	first := dial(t, srv)
	first.send("INCR locked")
	eventually(t, "the command stalls", srv.net.Stalled)
	for range srv.loops { // connections are assigned to the loops in turn
		dial(t, srv).expect("PING", "PONG", "SET "+free+" v", "OK", "GET "+free, "v",
			`EVAL "for i=1,2 do end return redis.call('GET',KEYS[1])" 1 `+free, "v")
	}

	// A stalled call would hold back the replies that precede the waiting command.
	plain, multi := dial(t, srv), dial(t, srv)
	plain.send("PING", "INCR locked")
	plain.reply()
	multi.send("MULTI", "INCR locked", "EXEC")
	multi.reply()
	multi.reply()

	unlock()
	for _, c := range []*client{first, plain, multi} {
		c.reply()
	}
	first.expect("GET locked", "3")
}
