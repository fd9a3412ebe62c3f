package client

import "context"

// setIfEqual: the string that must be there, and the words of SET behind the key.
var setIfEqual = newScript(`
if redis.call('GET', KEYS[1]) ~= ARGV[1] then return false end
return redis.call('SET', KEYS[1], unpack(ARGV, 2))`)

// delIfEqual: the string that must be there.
var delIfEqual = newScript(`
if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end
return redis.call('DEL', KEYS[1])`)

// DelIfEqual deletes key if it holds just v, and tells whether it did. For a lock, use Locks.
func (c *Client) DelIfEqual(ctx context.Context, key string, v []byte) (bool, error) {
	q := &request{name: "DELEX", args: []string{key, "IFEQ", string(v)}, keys: 1}
	m, err := c.callRecent(ctx, q, delIfEqual, key, string(v))
	if err != nil {
		return false, err
	}
	n, err := Value{m}.Int()
	return n == 1, err
}
