package shard_test

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/replicate"
	"github.com/cachedserver/cached/server/shard/fsm"
	"github.com/cachedserver/cached/server/shard/host"
)

// subscriber implements fsm.Observer.
type subscriber struct {
	mu       sync.Mutex
	commands []string
	ended    error
}

func subscribe(t *testing.T, n *node) *subscriber {
	t.Helper()
	s := new(subscriber)
	sn, err := n.log.Subscribe(t.Context(), 0, s)
	if err != nil {
		t.Fatal(err)
	}
	sn.Close()
	return s
}

func (s *subscriber) Observe(c fsm.Change) {
	if c.Kind == fsm.Interrupted {
		s.End(c.Err)
	} else {
		s.Append(c.Record)
	}
}

func (s *subscriber) Append(record []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	err := replicate.Entries(record, func(e *protocol.Entry) error {
		for _, args := range e.Commands {
			s.commands = append(s.commands, string(bytes.Join(args, []byte(" "))))
		}
		return nil
	})
	if err != nil {
		panic(err)
	}
}

func (s *subscriber) End(why error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ended = why
}

func (s *subscriber) received() ([]string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.commands), s.ended
}

func TestASubscriberNeverSeesALostRun(t *testing.T) {
	afar(t, func(t *testing.T, f *fake, leader *node) {
		s := subscribe(t, leader)
		leader.script("APPEND s a")
		lost := leader.begin("APPEND s b")
		f.move(0, 1)
		f.client(1).do("SET other x")
		<-lost
		f.allHave(t, "s", "$1 a")
		if got, ended := s.received(); !slices.Equal(got, []string{"APPEND s a"}) || ended == nil {
			t.Errorf("the subscriber received %q, and ended with %v", got, ended)
		}
	})
}

// Snapshots roll back the runs in flight, of which some are already committed.
func TestASubscriberSeesEachAcknowledgedRunOnce(t *testing.T) {
	for seed := range uint64(10) {
		afar(t, func(t *testing.T, f *fake, leader *node) {
			s := subscribe(t, leader)
			counter := func() int { return strings.Count(leader.script("GET n"), "x") }
			stop := leader.keepBusy("APPEND n x")
			rnd := rand.New(rand.NewPCG(seed, 0))
			for range 5 {
				time.Sleep(time.Duration(rnd.Int64N(int64(10 * roundTrip))))
				f.checkSnapshot(t, leader)
				time.Sleep(time.Duration(rnd.Int64N(int64(10 * roundTrip))))
				acknowledged := counter()
				if err := leader.log.AwaitPublished(t.Context(), 0); err != nil {
					t.Fatal(err)
				}
				if got, _ := s.received(); len(got) < acknowledged {
					t.Errorf("seed %d: %d writes are published, but %d were acknowledged", seed, len(got), acknowledged)
				}
			}
			stop()
			if got, ended := s.received(); len(got) != counter() || ended != nil {
				t.Errorf("seed %d: %d writes are published, want %d; ended: %v", seed, len(got), counter(), ended)
			}
		})
	}
}

func TestAFencedLeaderRefusesForwardedWrites(t *testing.T) {
	afar(t, func(t *testing.T, f *fake, leader *node) {
		leader.log.SetFenced(true)
		for _, line := range []string{"INCR old", "SPOP s", "BLPOP l 1", "FLUSHALL"} {
			if got := f.client(1).do(line); got != "-"+string(host.ErrFenced) {
				t.Errorf("%s: %s", line, got)
			}
		}
		f.allHave(t, "old", "$1 1")
		leader.log.SetFenced(false)
		if got := f.client(1).do("INCR old"); got != ":2" {
			t.Errorf("INCR without the fence: %s", got)
		}
	})
}

func TestASubscriberSeesNoTransactionThatWasAppliedEarlyBeforeItCommits(t *testing.T) {
	afar(t, func(t *testing.T, f *fake, leader *node) {
		s := subscribe(t, leader)
		first := started(func() string { return f.client(0).atomically("APPEND s a") })
		second := started(func() string { return leader.shortScript("APPEND s b") })
		if got, _ := s.received(); len(got) > 0 || leader.has("s") != "$2 ab" {
			t.Errorf("before the commit, the subscriber has %q and the leader %s", got, leader.has("s"))
		}
		f.checkSnapshot(t, leader) // rolls both back
		<-first
		<-second
		if got, _ := s.received(); !slices.Equal(got, []string{"APPEND s a", "APPEND s b"}) {
			t.Errorf("the subscriber received %q", got)
		}
	})
}
