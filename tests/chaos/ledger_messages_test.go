package chaos

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

const (
	ledgerChannel = "ledger"
	// deliveryTimeout is how long a subscriber may stay connected without an acknowledged message after the faults.
	deliveryTimeout = 20 * time.Second
)

// messageLedger checks that a subscriber receives each acknowledged message once, or is disconnected.
type messageLedger struct {
	*ledger

	lock          sync.Mutex      // guards subscriptions and their fields
	subscriptions []*subscription // confirmed and still connected
}

type subscription struct {
	node     string
	received map[messageID]bool
	missing  map[messageID]bool // sent after the confirmation, and acknowledged
}

// messageID identifies a message by its publisher's connection and its position in it.
type messageID struct{ node, conn, n int }

// watchMessages runs a publisher and a subscriber on each node until stop is called.
func (l *ledger) watchMessages(f *testcluster.Cluster) (stop func()) {
	m := &messageLedger{ledger: l}
	stopPublishing, stopListening := make(chan struct{}), make(chan struct{})
	var publishers, subscribers sync.WaitGroup
	for _, node := range f.Nodes() {
		publishers.Go(func() {
			for sleepUnlessStopped(100*time.Millisecond, stopPublishing) {
				m.publish(node, int(l.publishers.Add(1)), stopPublishing)
			}
		})
		subscribers.Go(func() {
			for sleepUnlessStopped(100*time.Millisecond, stopListening) {
				m.subscribe(node, stopListening)
			}
		})
	}
	return func() {
		close(stopPublishing)
		publishers.Wait()
		for end := time.Now().Add(deliveryTimeout); m.gap() != ""; time.Sleep(50 * time.Millisecond) {
			if time.Now().After(end) {
				l.fault("%s", m.gap())
				break
			}
		}
		close(stopListening)
		subscribers.Wait()
	}
}

func (m *messageLedger) gap() string {
	m.lock.Lock()
	defer m.lock.Unlock()
	for _, s := range m.subscriptions {
		for id := range s.missing {
			return fmt.Sprintf("a connected subscriber on %s has missed %d acknowledged messages, such as %+v", s.node, len(s.missing), id)
		}
	}
	return ""
}

// scripted reports whether a message is published by a script, and thus on a leader.
func (m *messageLedger) scripted(id messageID) bool { return id.n%3 == 2 }

func (m *messageLedger) publish(node *testcluster.Node, conn int, stop chan struct{}) {
	c, err := dial(node.Addr())
	if err != nil {
		return
	}
	defer c.close()
	for id := (messageID{node.Index, conn, 0}); err == nil && sleepUnlessStopped(20*time.Millisecond, stop); id.n++ {
		words := []string{"PUBLISH", ledgerChannel}
		if m.scripted(id) {
			words = []string{"EVAL", "redis.call('incr', KEYS[1]) return redis.call('publish', ARGV[1], ARGV[2])", "1", keyIn(id.n % shares), ledgerChannel}
		}
		m.lock.Lock()
		audience := slices.Clone(m.subscriptions)
		m.lock.Unlock()
		var r protocol.Reply
		r, err = c.do(append(words, fmt.Sprint(id.node, id.conn, id.n))...)
		m.lock.Lock()
		for _, s := range audience {
			if err == nil && r.Kind == protocol.IntKind && !s.received[id] {
				s.missing[id] = true
			}
		}
		m.lock.Unlock()
	}
}

func (m *messageLedger) subscribe(node *testcluster.Node, stop chan struct{}) {
	c, err := dial(node.Addr())
	if err != nil {
		return
	}
	ended := make(chan struct{})
	defer close(ended)
	go func() {
		defer c.close()
		select {
		case <-stop:
		case <-ended:
		}
	}()
	c.conn.Write(encode("SUBSCRIBE", ledgerChannel)) //nolint:errcheck // the read fails too
	if r, err := c.in.Read(); err != nil || len(r.Elems) != 3 {
		return
	}
	s := &subscription{node.ID, map[messageID]bool{}, map[messageID]bool{}}
	m.lock.Lock()
	m.subscriptions = append(m.subscriptions, s)
	m.lock.Unlock()
	for r, err := c.in.Read(); err == nil && len(r.Elems) == 3; r, err = c.in.Read() {
		m.receive(s, string(r.Elems[2].Str))
	}
	m.lock.Lock()
	defer m.lock.Unlock()
	m.subscriptions = slices.DeleteFunc(m.subscriptions, func(other *subscription) bool { return other == s })
}

// receive also finds the gaps that a later disconnect would hide.
func (m *messageLedger) receive(s *subscription, payload string) {
	m.lock.Lock()
	defer m.lock.Unlock()
	var id messageID
	if _, err := fmt.Sscan(payload, &id.node, &id.conn, &id.n); err != nil || s.received[id] {
		m.fault("a subscriber on %s received the duplicate or unknown message %q", s.node, payload)
	}
	s.received[id] = true
	delete(s.missing, id)
	for other := range s.missing {
		if other.node == id.node && other.conn == id.conn && other.n < id.n && !m.scripted(other) && !m.scripted(id) {
			m.fault("a subscriber on %s received %+v without %+v", s.node, id, other)
			delete(s.missing, other)
		}
	}
}

func TestHistoriesOfSubscribersOnOneServer(t *testing.T) {
	suite.Root(t)
	t.Parallel()
	f, wires := startBinary(t, settableClockBinary(t), t.TempDir(), 3, "--partitions", "auto", "--port-mode", "standalone")
	notes, books := newNotes(), newLedger()
	n := &nemesis{cluster: f, wires: wires, notes: notes, rnd: rand.New(rand.NewPCG(uint64(number("CHAOS_SEED", 1)), 2)), setup: setup{replicas: 3}}
	n.auditor = newAuditor(n, notes, shares, processStall)
	for _, name := range []string{"pause", "isolate", "kill"} {
		stop := books.watchMessages(f)
		time.Sleep(500 * time.Millisecond)
		err := errors.Join(n.strike(name), f.AwaitReady(90*time.Second))
		if stop(); err != nil || len(books.faults) > 0 {
			t.Fatalf("%s: %v %q", name, err, books.faults)
		}
	}
}
