// Package tracking is client-side caching (CLIENT TRACKING): which clients may hold which
// keys, so that they are told when these change.
//
// The life of a cached key: a client that tracks reads it, and the table Remembers who
// did; the key changes, Changed takes it out of the table and sends each of them a
// message to forget it. Who asked for prefixes (BCAST) is told of all keys that have one
// of them, read or not. Both are called under the key's stripe lock, so a client that
// cached an old value hears of the new one after it got the old.
//
// The table is limited in keys and in bytes. Trim invalidates arbitrary keys until it fits.
//
// As in Redis keys are noted without their database. A client is told only of changes in the
// databases that its user may use.
//
// Order of locks: a stripe, mu of the table; those of its parts are leaves, and so is mu
// to whoever sends.
//
// Left to others: when a command's reads count (server), what is known of changes on
// other nodes (server/broadcast), and how bytes reach a client without waiting for it
// (Client).
package tracking
