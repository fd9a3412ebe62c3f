package writerules

import (
	"slices"
	"testing"
)

// A script that reaches an undeclared key in another partition is rolled back and run again.
func (d *deployment) checkRolledBackEvents(t *testing.T) {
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
