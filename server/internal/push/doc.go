// Package push sends clients what they have not asked for in a request: pub/sub messages, keyspace notifications and
// the invalidations of client-side caching.
//
// Each connection has a [Client], which owns its subscriptions and its tracking state. It keeps two orders: a push never
// overtakes a reply that it invalidates, and a connection's messages reach all nodes in the order of publishing.
// [Events] and a [Notifier] turn the engine's events into notifications and invalidations.
//
// Packages pubsub and tracking have the tables of all clients, and package pubsubrelay reaches the other nodes.
// Package session implements [Session] and [Node].
package push
