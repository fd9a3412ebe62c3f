package client

import (
	"context"
	"strconv"
	"time"
)

// countWithin: the limit, and the window in milliseconds. It returns the count, the amount added and the TTL.
var countWithin = newScript(`
local n = tonumber(redis.call('GET', KEYS[1]) or '0')
if n >= tonumber(ARGV[1]) then return {n, 0, redis.call('PTTL', KEYS[1])} end
n = redis.call('INCR', KEYS[1])
if redis.call('PTTL', KEYS[1]) < 0 then redis.call('PEXPIRE', KEYS[1], ARGV[2]) end
return {n, 1, redis.call('PTTL', KEYS[1])}`)

// Allow counts a use of key and tells whether it is within limit. The count begins again a window after
// its first use, or when the server evicts key.
func (c *Client) Allow(ctx context.Context, key string, limit int64, window time.Duration) (bool, error) {
	most, long := strconv.FormatInt(limit, 10), strconv.FormatInt(millis(window), 10)
	q := &request{name: "INCREX", args: []string{key, "UBOUND", most, "PX", long, "ENX"}, keys: 1}
	m, err := c.callRecent(ctx, q, countWithin, key, most, long)
	if err != nil {
		return false, err
	}
	counted, err := Value{m}.Array()
	if err != nil || len(counted) < 2 {
		return false, err
	}
	added, err := counted[1].Int()
	return added == 1, err
}

// Quota is the state of a rate limit after a call of AllowQuota.
type Quota struct {
	Allowed    bool          // the use was within the limit, and was counted
	Remaining  int64         // uses left in the current window
	RetryAfter time.Duration // until the next use can be allowed; 0 if Remaining is positive
	ResetAfter time.Duration // until the current window ends
}

// AllowQuota is like Allow, and also returns the remaining quota and the retry time. Both
// methods can count on the same key. AllowQuota runs a script, so it costs the server more.
func (c *Client) AllowQuota(ctx context.Context, key string, limit int64, window time.Duration) (Quota, error) {
	args := []string{strconv.FormatInt(limit, 10), strconv.FormatInt(millis(window), 10)}
	m, err := countWithin.call(ctx, c, []string{key}, args, write)
	if err != nil {
		return Quota{}, err
	}
	n, err := Value{m}.ints(3)
	if err != nil {
		return Quota{}, err
	}
	q := Quota{Allowed: n[1] == 1, Remaining: max(0, limit-n[0]), ResetAfter: window}
	if ttl := n[2]; ttl >= 0 {
		q.ResetAfter = time.Duration(ttl+1) * time.Millisecond // a key outlives its TTL by up to 1 ms
	}
	if q.Remaining == 0 {
		q.RetryAfter = q.ResetAfter
	}
	return q, nil
}
