package pubsub

import "testing"

func TestKeyEventsAreFilteredByOrigin(t *testing.T) {
	for _, kind := range []Kind{Channels, Patterns} {
		receiver, _ := hub(nil)
		sender, _ := hub(func(b []byte) {
			receiver.Receive("peer", b)
		})
		all, local, peer := &ear{proto: 2}, &ear{proto: 2}, &ear{proto: 2}
		for client, accepts := range map[*ear]func(string) bool{
			all:   nil,
			local: func(origin string) bool { return origin == "" },
			peer:  func(origin string) bool { return origin == "peer" },
		} {
			s := receiver.NewSubscriber(client)
			s.AcceptsEvent = accepts
			s.Add(kind, "events")
		}
		received := func() []int { return []int{len(all.told()), len(local.told()), len(peer.told())} }
		channel, key := []byte("events"), []byte("key")

		receiver.Announce(channel, key)
		expect(t, "local event", received(), []int{1, 1, 0})
		sender.Announce(channel, key)
		expect(t, "remote event", received(), []int{1, 0, 1})
		sender.Publish(Message{Channel: channel, Payload: key})
		expect(t, "PUBLISH", received(), []int{1, 1, 1})
	}
}
