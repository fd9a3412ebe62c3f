package differential

import (
	"crypto/sha1"
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/protocol"
)

// context is a way to send calls to a server.
type context string

const (
	plain         context = "one at a time"
	pipelined     context = "pipelined"
	multi         context = "in MULTI"
	script        context = "in a script"
	scriptInMulti context = "in a script in MULTI"
)

var contexts = []context{plain, pipelined, multi, script, scriptInMulti}

func (c context) scripted() bool { return c == script || c == scriptInMulti }

// timeout limits every wait. It is reached only if a server hangs.
const timeout = time.Minute

// conn is a client connection that fails the test on I/O errors.
type conn struct {
	t       *testing.T
	client  *peer.Client
	decoder *protocol.Decoder
	state   batch // the selected database and protocol
	unread  int   // replies to the commands that use has queued
}

func dial(t *testing.T, addr string) *conn {
	client, err := peer.Dial(addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	return &conn{t: t, client: client, decoder: protocol.NewDecoder(client.Conn()), state: batch{resp: 2}}
}

func (c *conn) pipeline(calls ...call) (replies []protocol.Reply) {
	for _, args := range calls {
		c.client.Queue(args...)
	}
	if err := c.client.Flush(); err != nil {
		c.t.Fatal(err)
	}
	for range c.unread + len(calls) {
		reply, err := c.decoder.Read()
		if err != nil {
			c.t.Fatalf("no reply from %s to %.300v: %v", c.client.Conn().RemoteAddr(), calls, err)
		}
		replies = append(replies, reply)
	}
	if i := slices.IndexFunc(replies[:c.unread], isError); i >= 0 {
		c.t.Fatalf("SELECT or HELLO failed: %s", replies[i].Str)
	}
	replies, c.unread = replies[c.unread:], 0
	return replies
}

// must runs a command that has to succeed.
func (c *conn) must(args ...string) protocol.Reply {
	c.t.Helper()
	reply := c.pipeline(args)[0]
	if isError(reply) {
		c.t.Fatalf("%.100v: %s", call(args), reply.Str)
	}
	return reply
}

// use selects the batch's database and protocol at the start of the next pipeline.
func (c *conn) use(b batch) *conn {
	if b.db != c.state.db {
		c.client.Queue("SELECT", strconv.Itoa(b.db))
		c.unread++
	}
	if b.resp != c.state.resp {
		c.client.Queue("HELLO", strconv.Itoa(b.resp))
		c.unread++
	}
	c.state = b
	return c
}

// send runs the calls in the batch's context and returns a reply for each. If a transaction or
// script fails as a whole, its error is the reply to every call that was not rejected earlier.
func (c *conn) send(b batch, calls []call, body string) (replies []protocol.Reply) {
	c.use(b)
	if slices.ContainsFunc(calls, func(args call) bool { return args.is("SELECT", "HELLO") }) {
		c.state = batch{db: -1} // unknown
	}
	switch b.context {
	case pipelined:
		return c.pipeline(calls...)
	case multi:
		return c.transaction(calls...)
	case script:
		return split(c.pipeline(eval(body, calls))[0], len(calls))
	case scriptInMulti:
		return split(c.transaction(eval(body, calls))[0], len(calls))
	}
	for _, args := range calls {
		replies = append(replies, c.pipeline(args)...)
	}
	return replies
}

func (c *conn) transaction(calls ...call) []protocol.Reply {
	all := c.pipeline(slices.Concat([]call{{"MULTI"}}, calls, []call{{"EXEC"}})...)
	replies := split(all[len(all)-1], len(calls))
	for i, queued := range all[1 : len(all)-1] {
		if string(queued.Str) != "QUEUED" {
			replies[i] = queued
		}
	}
	return replies
}

func split(reply protocol.Reply, n int) []protocol.Reply {
	if len(reply.Elems) == n {
		return reply.Elems
	}
	return slices.Repeat([]protocol.Reply{reply}, n)
}

// scriptBody returns a script that runs the calls in ARGV, each preceded by its length. A new
// serial number gives a script that no server has cached.
func scriptBody(resp, serial int) string {
	return fmt.Sprintf(`redis.setresp(%d) -- %d
local replies, i = {}, 1
while ARGV[i] do
  local reply = redis.pcall(unpack(ARGV, i + 1, i + ARGV[i]))
  if reply == nil then reply = {ok = 'nil'} end
  replies[#replies + 1], i = reply, i + ARGV[i] + 1
end
return replies`, resp, serial)
}

func eval(body string, calls []call) call {
	args := append(call{"EVAL", body}, declareKeys(calls)...)
	for _, c := range calls {
		args = append(append(args, strconv.Itoa(len(c))), c...)
	}
	return args
}

// evalSHA returns a call that runs the script by its hash, with the same keys but no commands.
func evalSHA(body string, calls []call) call {
	return append(call{"EVALSHA", fmt.Sprintf("%x", sha1.Sum([]byte(body)))}, declareKeys(calls)...)
}

func declareKeys(calls []call) []string {
	keys := keysOf(calls)
	return append([]string{strconv.Itoa(len(keys))}, keys...)
}

func keysOf(calls []call) (keys []string) {
	for _, c := range calls {
		keys = append(keys, c.keys()...)
	}
	return keys
}
