// Package pubsub knows who listens to which channel, and sends them what is said there.
//
// The life of a message: Publish looks for the subscribers of the channel and of the
// patterns that its name matches, encodes the message once for each version of the
// protocol, hands all of them the same bytes, and then the message to Spread, which
// takes it to the other nodes, whose hubs Receive it. Sharded messages go the same way, so
// that a subscription lasts while the leader of its slot changes.
//
// Messages of one channel reach all of its subscribers in one order, since they are sent
// under the channel's lock. That lock is below all others: keyspace events are announced
// while stripes are locked.
//
// Each hub streams its subscriber counts to the other nodes (report.go), which keep a table per
// sender (remote.go). A View adds these tables to the local counts without a round trip. Delivery
// does not depend on the tables, so a late update cannot lose a message.
//
// Left to others: the commands and what they answer (server), and how bytes reach a
// client without waiting for it (Client).
package pubsub
