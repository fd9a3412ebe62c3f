package shard_test

import (
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
)

func TestTransactionsReadCommittedStateWhileDisksAreFull(t *testing.T) {
	for _, stuck := range []string{"SREM KEY x", "SPOP KEY"} { // a plain entry, and a speculative one
		suite.Virtual(t, func(t *testing.T) {
			f := newFake(t, 3, 0).servesExec()
			keys := keysApart(2)
			for _, key := range keys {
				f.client(0).do("SADD " + key + " x")
			}
			f.settle()
			room := make(chan struct{})
			f.commits.Store(&room)
			pending := make(chan string, len(keys))
			for _, key := range keys {
				go func() { pending <- f.client(0).do(strings.ReplaceAll(stuck, "KEY", key)) }()
			}
			time.Sleep(10 * time.Millisecond)
			f.disksFull.Store(true)
			time.Sleep(200 * time.Millisecond)

			for node := range f.nodes {
				if got := f.exec(node, "SCARD "+keys[0]); strings.Count(got, ":1") != 1 {
					t.Errorf("%s: a transaction in one partition returns %q", stuck, got)
				}
				if got := f.exec(node, "SCARD "+keys[0], "SCARD "+keys[1]); strings.Count(got, ":1") != 2 {
					t.Errorf("%s: a transaction in two partitions returns %q", stuck, got)
				}
			}
			for _, commands := range [][]string{{"SADD " + keys[0] + " y"}, {"SCARD " + keys[0], "SADD " + keys[1] + " y"}} {
				if got := f.exec(0, commands...); !strings.HasPrefix(got, "-") {
					t.Errorf("%s: %q returns %q", stuck, commands, got)
				}
			}

			for range keys {
				select {
				case got := <-pending:
					if !strings.HasPrefix(got, "-UNKNOWNOUTCOME") {
						t.Errorf("%s returns %q", stuck, got)
					}
				case <-time.After(time.Minute):
					t.Errorf("%s gets no reply", stuck)
				}
			}

			f.disksFull.Store(false)
			close(room)
			time.Sleep(time.Second)
			for _, key := range keys {
				if got := f.client(1).do("SCARD " + key); got != ":0" {
					t.Errorf("%s: afterwards %s has %s members, want 0", stuck, key, got)
				}
			}
		})
	}
}
