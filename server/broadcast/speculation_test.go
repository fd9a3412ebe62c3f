package broadcast

import (
	"testing"

	"github.com/cachedserver/cached/server/command"
)

// subscribedPair returns a leader, and a node with a BCAST client that subscribes to it.
func subscribedPair(t *testing.T) (leader, subscriber *Broker, client *near) {
	leader, _ = newBroker(t, shards{1, true}, "")
	subscriber, client = newBroker(t, shards{2, false}, "BCAST")
	leader.parts[0].term = 5
	subscriber.subs.parts[0].begin("a", 5, 1)
	return leader, subscriber, client
}

func set(b *Broker, key string) {
	b.Changed(&command.Call{}, &command.Caller{}, &command.Event{Key: []byte(key), Name: "set"})
}

func TestUncommittedChangesAreHeldBack(t *testing.T) {
	leader, subscriber, client := subscribedPair(t)
	leader.updateWants()
	set(leader, "k")
	leader.BeginSpeculation(0)
	set(leader, "k")
	if subscriber.serveChanges("a", leader.parts[0].take(nil, 0), nil); client.told != 1 || leader.position(0).number != 1 {
		t.Fatalf("before the commit: %d invalidations, position %d; want only the earlier change", client.told, leader.position(0).number)
	}
	leader.EndRun(0)
	set(leader, "later") // a second run must not delay the first
	leader.CommitRun(0)
	if subscriber.serveChanges("a", leader.parts[0].take(nil, 0), nil); client.told != 2 {
		t.Fatalf("after the commit: %d invalidations, want 2", client.told)
	}
	leader.EndSpeculation(0)
	leader.BeginSpeculation(0)
	if subscriber.serveChanges("a", leader.parts[0].take(nil, 0), nil); client.told != 3 {
		t.Fatalf("after the speculation: %d invalidations, want 3", client.told)
	}
}

func TestUnrecordedChangesBecomeAGap(t *testing.T) {
	for name, run := range map[string]func(leader *Broker){
		"the first subscriber arrives during the run": func(leader *Broker) {
			leader.BeginSpeculation(0)
			set(leader, "k")
			leader.updateWants()
		},
		"the run changes too many keys": func(leader *Broker) {
			leader.updateWants()
			leader.BeginSpeculation(0)
			set(leader, string(make([]byte, maxPending+1)))
			set(leader, "k")
		},
	} {
		t.Run(name, func(t *testing.T) {
			leader, subscriber, client := subscribedPair(t)
			own := &subscriptions{parts: make([]subscription, 1)}
			own.parts[0].begin("a", 5, 0)
			run(leader)
			leader.EndSpeculation(0)
			if subscriber.serveChanges("a", leader.parts[0].take(nil, 0), nil); client.told == 0 {
				t.Error("the client keeps its copies")
			}
			if _, gap := own.advance(0, "a", 5, leader.position(0).number+1, 0); !gap {
				t.Error("the leader's own clients keep their copies")
			}
		})
	}
}
