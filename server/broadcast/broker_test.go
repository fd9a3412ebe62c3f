package broadcast

import (
	"strings"
	"testing"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/internal/namespace"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/invalidations"
	"github.com/cachedserver/cached/server/tracking"
)

// shards leads the partitions that it is said to.
type shards struct {
	origin uint64
	leads  bool
}

func (s shards) Layout() *layout.Cluster   { return layout.NewCluster(layout.New(1)) }
func (s shards) Origin() uint64            { return s.origin }
func (s shards) Leads(int) bool            { return s.leads }
func (s shards) Leader(int) cluster.NodeID { return "a" }
func (s shards) Go(f func()) bool          { f(); return true }

// near is a client that caches, and counts what it is told.
type near struct {
	id   uint64
	told int
}

func (n *near) ID() uint64             { return n.id }
func (n *near) Proto() int             { return 3 }
func (n *near) Listens(string) bool    { return false }
func (n *near) MayUse(int) bool        { return true }
func (n *near) Scope() namespace.Scope { return namespace.Scope{All: true} }
func (n *near) Push([]byte)            { n.told++ }
func (n *near) Send([]byte)            { n.told++ }

// newBroker returns one with a client that caches, by the options of CLIENT TRACKING.
func newBroker(t *testing.T, s shards, how string) (*Broker, *near) {
	table := tracking.New(tracking.Options{Charge: func(int64) {}, Heed: func(int) {}, Find: func(uint64) tracking.Client { return nil }})
	ring := invalidations.New(invalidations.Options{Charge: func(int64) {}, Heed: func(int) {}})
	c := &near{id: 7}
	var args [][]byte
	for _, word := range strings.Fields(how) {
		args = append(args, []byte(word))
	}
	tr, err := table.Parse(args)
	if err == nil {
		err = table.Start(c, tr)
	}
	if err != nil {
		t.Fatal(err)
	}
	return New(Options{Shards: s, Tracking: table, Stale: ring, Heed: func(int) {}, Publish: func(*command.Event) {}}), c
}

// TestBroadcastsNameTheirOrigin has a leader tell two nodes, each with a client of the same number,
// of what one of them did: it is not told of it, and the other is.
func TestBroadcastsNameTheirOrigin(t *testing.T) {
	leader, _ := newBroker(t, shards{1, true}, "")
	own, loops := newBroker(t, shards{2, false}, "BCAST NOLOOP")
	other, hears := newBroker(t, shards{3, false}, "BCAST NOLOOP")
	leader.parts[0].term = 5
	leader.updateWants()
	for range 3 { // of one run: they are one
		leader.Changed(&command.Call{}, &command.Caller{Origin: 7, Node: 2}, &command.Event{Key: []byte("k"), Name: "set"})
	}
	leader.Changed(nil, nil, &command.Event{Key: []byte("gone"), Name: "expired"})
	leader.Changed(&command.Call{}, &command.Caller{Origin: 7, Node: 3}, &command.Event{Key: []byte("gone"), Name: "del"})
	body := leader.parts[0].take(nil, 0)
	own.serveChanges("a", body, nil)
	other.serveChanges("a", body, nil)
	if loops.told != 2 || hears.told != 2 {
		t.Errorf("the author of one was told of %d, the author of another of %d; want all but their own", loops.told, hears.told)
	}
	if again := leader.parts[0].take(nil, 0); len(again) != 0 {
		t.Errorf("changes are sent again: %q", again)
	}
}

// TestFollowersBroadcastNothing: the leader tells of the same changes.
func TestFollowersBroadcastNothing(t *testing.T) {
	d, _ := newBroker(t, shards{1, false}, "")
	d.parts[0].term = 5
	d.updateWants()
	d.Changed(&command.Call{}, &command.Caller{}, &command.Event{Key: []byte("k"), Name: "set"})
	if body := d.parts[0].take(nil, 0); len(body) != 0 {
		t.Errorf("a follower says %q", body)
	}
}

func TestTruncatedBroadcastsAreSkipped(t *testing.T) {
	d, c := newBroker(t, shards{2, false}, "BCAST")
	leader, _ := newBroker(t, shards{1, true}, "")
	leader.parts[0].term = 5
	leader.updateWants()
	leader.Changed(&command.Call{}, &command.Caller{Origin: 7}, &command.Event{Key: []byte("key"), Name: "set"})
	body := leader.parts[0].take(nil, 0)
	for n := range body {
		d.serveChanges("a", body[:n], nil)
	}
	if c.told != 0 {
		t.Errorf("%d messages come of what is cut off", c.told)
	}
	if d.serveChanges("a", body, nil); c.told != 1 {
		t.Error("what is whole is not told of")
	}
}
