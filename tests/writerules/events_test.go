package writerules

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
)

// A script that reaches an undeclared key in another partition is rolled back and run again.
func TestRolledBackWritesPublishNoEvents(t *testing.T) {
	suite.Long(t)
	d := deploy(t, 3, rand.New(rand.NewPCG(1, 1)))
	d.admin().must("CONFIG", "SET", "notify-keyspace-events", "KA")
	subscriber := dial(t, d.Node(0))
	subscriber.must("HELLO", "2") // so that messages arrive as replies
	subscriber.must("SUBSCRIBE", "__keyspace@0__:a")
	d.admin().must("EVAL", "redis.call('INCR', KEYS[1]) redis.call('INCR', string.char(98))", "1", "a")
	d.admin().must("DEL", "a")
	var events []string
	for !slices.Contains(events, "del") {
		events = append(events, text(subscriber.receive(1)[0].Elems[2]))
	}
	if want := []string{"incrby", "del"}; !slices.Equal(events, want) {
		t.Errorf("got the events %q, want %q", events, want)
	}
}
