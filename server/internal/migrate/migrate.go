// Package migrate implements MIGRATE, which moves keys from a standalone node to another server.
//
// No lock is held while the target is contacted. Instead, each key is watched, serialized with DUMP and
// sent with RESTORE. The local key is deleted only if it is unchanged when the target has acknowledged it.
// Otherwise it is sent again, so a concurrent write is never lost.
package migrate

import (
	"context"
	"errors"
	"net"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/store"
)

// Log is the part of engine.Log that reads and deletes keys.
type Log interface {
	Watch(db *store.DB, now int64, key []byte) (engine.Guard, error)
	Unwatch(guards []engine.Guard)
	Transact(b *engine.Batch)
}

// Dialer connects to other servers.
type Dialer interface {
	Dial(ctx context.Context, addr string) (net.Conn, error)
}

// Options are the dependencies of a Migrator.
type Options struct {
	Log     Log
	Table   *command.Table // provides DUMP, PTTL and DEL
	Dialer  Dialer
	Now     func() time.Time // the clock by which keys expire
	Changes *atomic.Int64    // the count of keyspace changes; each deleted key adds one
}

// Migrator moves keys to other servers. It is safe for concurrent use.
type Migrator struct{ opts Options }

// New returns a Migrator.
func New(opts Options) *Migrator { return &Migrator{opts} }

// migrate transfers the keys of req, and returns how many of them existed.
func (m *Migrator) migrate(c *engine.Call, req request) (found int, err error) {
	t := transfer{opts: &m.opts, req: &req, call: c, target: target{dialer: m.opts.Dialer, req: &req}}
	defer t.target.close()
	out, cmd, args := c.Out, c.Cmd, c.Args
	found, err = t.moveAll()
	c.Out, c.Cmd, c.Args = out, cmd, args
	return found, err
}

// transfer is the state of one MIGRATE call.
type transfer struct {
	opts   *Options
	req    *request
	call   *engine.Call // reused for local commands, which overwrites Out, Cmd and Args
	target target
}

// moveAll continues after the target rejects a key, and returns the first rejection at the end.
func (t *transfer) moveAll() (found int, firstRejection error) {
	for _, key := range t.req.keys {
		existed, err := t.move(key)
		if existed {
			found++
		}
		if err != nil && !errors.As(err, new(rejectedError)) {
			return found, err
		}
		if firstRejection == nil {
			firstRejection = err
		}
	}
	return found, firstRejection
}

// move transfers one key. While other clients change the key, it retries until the timeout expires.
func (t *transfer) move(key []byte) (existed bool, err error) {
	replace := t.req.replace
	for deadline := time.Now().Add(t.req.timeout); ; {
		guard, err := t.opts.Log.Watch(t.call.DB, t.call.Now, key)
		if err != nil {
			return existed, err
		}
		result, err := t.attempt(key, guard, replace)
		t.opts.Log.Unwatch([]engine.Guard{guard})
		switch {
		case err != nil:
			return existed, err
		case result == keyMissing && existed: // deleted after an earlier attempt, so the target's copy is stale
			return true, t.target.do([]byte("DEL"), key)
		case result == keyMissing:
			return false, nil
		case result == keySent:
			return true, nil
		case time.Now().After(deadline):
			return true, errBusy
		}
		existed, replace = true, true
	}
}

// outcome is the result of one attempt to transfer a key.
type outcome int

const (
	keyMissing outcome = iota // the key does not exist
	keySent                   // the target has the current value
	keyChanged                // another client wrote to the key after it was serialized
)

// attempt serializes a key, restores it on the target and deletes it locally.
func (t *transfer) attempt(key []byte, guard engine.Guard, replace bool) (outcome, error) {
	t.call.Now = t.opts.Now().UnixMilli()
	payload, ttl, ok := t.dump(key)
	if !ok {
		return keyMissing, nil
	}
	if err := t.target.connect(); err != nil {
		return keySent, err
	}
	restore := [][]byte{[]byte("RESTORE"), key, strconv.AppendInt(nil, ttl, 10), payload}
	if replace {
		restore = append(restore, []byte("REPLACE"))
	}
	if err := t.target.do(restore...); err != nil || t.req.copy {
		return keySent, err
	}
	b := t.transact(key, []engine.Guard{guard}, "DEL")
	if b.Broken {
		return keyChanged, b.Err
	}
	t.opts.Changes.Add(1)
	return keySent, b.Err
}

// dump returns the serialized value of a key and its TTL in milliseconds, which is 0 if it does not expire.
func (t *transfer) dump(key []byte) (payload []byte, ttl int64, ok bool) {
	replies, _ := t.transact(key, nil, "DUMP", "PTTL").Out.Bytes()
	value, n, err := protocol.DecodeReply(replies)
	if err != nil || value.Kind != protocol.BulkKind || value.Str == nil {
		return nil, 0, false
	}
	pttl, _, err := protocol.DecodeReply(replies[n:])
	if err != nil || pttl.Kind != protocol.IntKind || pttl.Int == -2 {
		return nil, 0, false
	}
	if pttl.Int >= 0 {
		ttl = max(pttl.Int, 1)
	}
	return value.Str, ttl, true
}

// transact runs the named commands on key atomically, and returns the finished batch.
func (t *transfer) transact(key []byte, guards []engine.Guard, names ...string) *engine.Batch {
	c := t.call
	b := &engine.Batch{DB: c.DB, Now: c.Now, Keys: [][]byte{key}, Guards: guards, Out: new(protocol.Writer)}
	b.Body = func(tx *engine.Tx) {
		for _, name := range names {
			c.Cmd, c.Args, c.Out = t.opts.Table.Find(name), [][]byte{[]byte(name), key}, b.Out
			tx.Run(c)
		}
	}
	t.opts.Log.Transact(b)
	return b
}
