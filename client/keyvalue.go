package client

import (
	"context"
	"slices"
	"strconv"
	"time"
)

// Get returns the string stored at key, or ErrNotFound.
func (c *Client) Get(ctx context.Context, key string) ([]byte, error) {
	return c.get(ctx, key, true)
}

func (c *Client) get(ctx context.Context, key string, mayLag bool) ([]byte, error) {
	m, err := c.call(ctx, &request{name: "GET", route: alone, key: key, keys: 1, kind: read, mayLag: mayLag})
	if err != nil {
		return nil, err
	}
	return Value{m}.Bytes()
}

// SetOption is a condition or a manner of Set.
type SetOption func(*setting)

type setting struct {
	words   []string
	exists  bool // words have a condition
	keepTTL bool
	ifEqual *string
}

// NX stores only when there is no such key.
func NX() SetOption { return func(s *setting) { s.words, s.exists = append(s.words, "NX"), true } }

// XX stores only when the key is there.
func XX() SetOption { return func(s *setting) { s.words, s.exists = append(s.words, "XX"), true } }

// KeepTTL leaves the key's time to live as it is.
func KeepTTL() SetOption {
	return func(s *setting) { s.words, s.keepTTL = append(s.words, "KEEPTTL"), true }
}

// IfEqual stores only when the key holds just that.
func IfEqual(v []byte) SetOption {
	return func(s *setting) { old := string(v); s.ifEqual = &old }
}

// Set stores v at key, for ttl, or for good when ttl is 0. It returns
// ErrNotStored when a condition among the options did not hold.
//
// A negative ttl, as time.Until returns for a past time, means that the value has already
// expired: Set removes the key if the conditions hold. The exception is -1 (go-redis's
// KeepTTL), which is the same as 0. To keep a key's TTL, use the option KeepTTL.
func (c *Client) Set(ctx context.Context, key string, v []byte, ttl time.Duration, options ...SetOption) error {
	var s setting
	for _, o := range options {
		o(&s)
	}
	args := append([]string{key, string(v)}, s.words...)
	if ttl > 0 || !s.keepTTL {
		args = append(args, lifetime(ttl)...)
	}
	var err error
	switch {
	case s.ifEqual != nil && s.exists: // SET takes one condition
		err = setIfEqual.run(ctx, c, []string{key}, append([]string{*s.ifEqual}, args[1:]...), write)
	case s.ifEqual != nil:
		q := &request{name: "SET", args: append(args[:len(args):len(args)], "IFEQ", *s.ifEqual), keys: 1}
		_, err = c.callRecent(ctx, q, setIfEqual, key, append([]string{*s.ifEqual}, args[1:]...)...)
	default:
		_, err = c.call(ctx, &request{name: "SET", args: args, keys: 1})
	}
	if err == ErrNotFound {
		return ErrNotStored
	}
	return err
}

// expired reports whether a TTL has already passed. The value -1 has not: it is go-redis's
// KeepTTL, and counts as no TTL.
func expired(ttl time.Duration) bool { return ttl < -1 }

// lifetime is a TTL as SET's words, in milliseconds, never less than one.
func lifetime(ttl time.Duration) []string {
	switch {
	case expired(ttl):
		return []string{"PXAT", "1"} // unlike DEL, this obeys SET's conditions
	case ttl <= 0:
		return nil
	}
	return []string{"PX", strconv.FormatInt(millis(ttl), 10)}
}

func millis(d time.Duration) int64 { return max(1, d.Milliseconds()) }

// Del deletes keys and returns how many there were. In a Redis Cluster it is atomic
// only within each slot, and after an error some keys may be deleted.
func (c *Client) Del(ctx context.Context, keys ...string) (int64, error) {
	if len(keys) == 0 {
		return 0, nil
	}
	var qs []*request
	for _, group := range c.together(keys) {
		qs = append(qs, &request{name: "DEL", args: group, keys: len(group)})
	}
	n := int64(0)
	err := c.each(ctx, qs, func(_ int, v Value) error {
		deleted, err := v.Int()
		n += deleted
		return err
	})
	return n, err
}

// MGet returns what is stored at those of keys that hold strings. In a Redis
// Cluster the keys are split, and each node gets its part in one round trip.
func (c *Client) MGet(ctx context.Context, keys ...string) (map[string][]byte, error) {
	return c.mget(ctx, keys, c.together, true)
}

func (c *Client) mget(ctx context.Context, keys []string, divide func([]string) [][]string, mayLag bool) (map[string][]byte, error) {
	found := make(map[string][]byte, len(keys))
	if len(keys) == 0 {
		return found, nil
	}
	var qs []*request
	for _, group := range divide(keys) {
		qs = append(qs, &request{name: "MGET", args: group, keys: len(group), kind: read, mayLag: mayLag})
	}
	err := c.each(ctx, qs, func(i int, v Value) error {
		values, err := v.Array()
		for j, one := range values {
			if b, err := one.Bytes(); err == nil {
				found[qs[i].args[j]] = b
			}
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return found, nil
}

// MSet stores values, for ttl, or for good when ttl is 0. In a Redis Cluster it is
// atomic only within each slot. Before Redis 8.4 and Valkey 9.1 each key is set for
// itself if there is a ttl. A negative ttl removes the keys, as in Set.
func (c *Client) MSet(ctx context.Context, values map[string][]byte, ttl time.Duration) error {
	if len(values) == 0 {
		return nil
	}
	keys := make([]string, 0, len(values))
	for k := range values {
		keys = append(keys, k)
	}
	var qs []*request
	if ttl > 0 || expired(ttl) {
		if done, err := c.setTogether(ctx, keys, values, ttl); done {
			return err
		}
		for _, k := range keys {
			qs = append(qs, &request{name: "SET", args: append([]string{k, string(values[k])}, lifetime(ttl)...), keys: 1})
		}
	} else {
		for _, group := range c.together(keys) {
			q := &request{name: "MSET", keys: len(group)}
			for _, k := range group {
				q.args = append(q.args, k, string(values[k]))
			}
			qs = append(qs, q)
		}
	}
	return c.each(ctx, qs, func(int, Value) error { return nil })
}

// setTogether is MSet with a ttl, a command a slot. Not done: a server does not know it.
func (c *Client) setTogether(ctx context.Context, keys []string, values map[string][]byte, ttl time.Duration) (done bool, err error) {
	if !c.takesRecent() {
		return false, nil
	}
	var qs []*request
	for _, group := range c.together(keys) {
		q := &request{name: "MSETEX", args: []string{strconv.Itoa(len(group))}, route: 1, keys: len(group)}
		for _, k := range group {
			q.args = append(q.args, k, string(values[k]))
		}
		q.args = append(q.args, lifetime(ttl)...)
		qs = append(qs, q)
	}
	for _, r := range c.batch(ctx, qs) {
		switch {
		case refuses(r.Err()):
			c.recent.refused()
			return false, nil
		case err == nil:
			err = r.Err()
		}
	}
	return true, err
}

// leaseGroups groups keys for MLEASE, whose keys need no common instant. Across the partitions of a cached
// cluster it would be a distributed transaction, and a few of those move all leaders to one node.
func (c *Client) leaseGroups(ctx context.Context, keys []string) ([][]string, error) {
	if first := Slot(keys[0]); !slices.ContainsFunc(keys, func(key string) bool { return Slot(key) != first }) {
		return [][]string{keys}, nil
	}
	if partitioned, err := c.partitioned(ctx); !partitioned {
		return [][]string{keys}, err
	}
	return groupBy(keys, Slot), nil
}

// together groups keys for a command that must be atomic. Only a Redis Cluster needs more than one group.
func (c *Client) together(keys []string) [][]string {
	if l := c.link.Load(); l != nil && l.router.Load() != nil {
		return [][]string{keys}
	}
	return c.bySlot(keys)
}

// bySlot groups keys so that each group may stand in one command: by leader for cached, and by slot for Redis Cluster.
func (c *Client) bySlot(keys []string) [][]string {
	l := c.link.Load()
	if l == nil || !l.cluster {
		return [][]string{keys}
	}
	if r := l.router.Load(); r != nil {
		t := r.table.Load()
		return groupBy(keys, func(key string) *member { return t.rangeOf(key).replicas[0] })
	}
	return groupBy(keys, Slot)
}

// groupBy divides keys by their result of group, and keeps their order.
func groupBy[K any, G comparable](keys []K, group func(K) G) (groups [][]K) {
	at := map[G]int{}
	for _, k := range keys {
		s := group(k)
		i, known := at[s]
		if !known {
			i = len(groups)
			at[s], groups = i, append(groups, nil)
		}
		groups[i] = append(groups[i], k)
	}
	return groups
}
