package load

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cachedserver/cached/internal/respconn"
	"github.com/cachedserver/cached/protocol"
)

// Dial connects to a server and logs in.
type Dial func(addr string) (net.Conn, error)

// Target is where commands go: one server, any node of a cluster of cached, or the masters of a
// Redis Cluster, of which it learns when it is sent there (MOVED). Commands are gathered and sent
// together. One goroutine uses it.
//
// It is no client of package client: when a connection breaks, that fails all of a batch, the
// commands that were answered, too. Of a key that is there afterwards nobody could say any more
// whether it had been there before.
type Target struct {
	dial  Dial
	addrs []string // any of which takes what has no slot; the first is asked
	conns map[string]*conn
	slots []string // the server of each slot; nil: each server takes all

	db    int // in which all that is gathered runs
	queue []*command
	bytes int
	out   protocol.Writer // the command that is being written
}

// command is kept until its reply is there.
type command struct {
	about string // for people; "": it is about key
	key   string
	slot  int // of its key; -1: it has none
	frame []byte
	at    string // the server that it must go to; "": that of its slot
	ask   bool   // that server has to be told that it is to take it (ASKING)
	again bool   // it may have been done already
	done  func(r protocol.Reply, again bool) error

	// instead, if not nil, returns the frame to send if the user may not run this one.
	instead func(denied []byte) []byte
}

// conn is a connection to one server, with its selected database.
type conn struct {
	*respconn.Conn
	out *bufio.Writer // for batches; empty between them
	db  int
}

const (
	batchCommands = 1024
	batchBytes    = 1 << 20
	writeBytes    = 128 << 10

	replyPatience = time.Minute
	tryFor        = 30 * time.Second // what a server is not ready for, or was lost with it
	tryEvery      = 100 * time.Millisecond
)

// NewTarget returns a target of which the servers at addrs are known. Nothing is sent yet.
func NewTarget(dial Dial, addrs ...string) *Target {
	return &Target{dial: dial, addrs: addrs, conns: map[string]*conn{}}
}

// Select has what is added from now on run in a database.
func (t *Target) Select(db int) error {
	if db == t.db {
		return nil
	}
	err := t.Flush()
	t.db = db
	return err
}

// Close closes all connections.
func (t *Target) Close() {
	for _, c := range t.conns { // order: all are closed
		c.Close()
	}
	clear(t.conns)
}

// Server is what a target says of itself.
type Server struct {
	Cached  string // its release; "": it is another program
	Redis   string // the version of Redis that it is, or is compatible with
	Valkey  string // its release; "": it is another program
	Cluster bool
}

// Connect connects to the first server. What is sent later is tried for a while; a server that
// was never there is told at once.
func (t *Target) Connect() error {
	_, err := t.connect(t.addrs[0])
	return err
}

// Identify asks what the target is. Of a Redis Cluster it learns who has which slots.
func (t *Target) Identify() (s Server, err error) {
	if err := t.Connect(); err != nil {
		return s, err
	}
	r, err := t.Ask("INFO", "server")
	if err != nil {
		return s, err
	}
	for line := range strings.Lines(string(r.Str)) {
		switch name, text, _ := strings.Cut(strings.TrimSpace(line), ":"); name {
		case "cached_version":
			s.Cached = text
		case "redis_version":
			s.Redis = text
		case "valkey_version":
			s.Valkey = text
		case "redis_mode":
			s.Cluster = text == "cluster"
		}
	}
	if s.Cluster && s.Cached == "" {
		err = t.learnSlots()
	}
	return s, err
}

// Ask sends a command that concerns no key, and waits for its reply. An error that the server
// answers is an error.
func (t *Target) Ask(words ...string) (reply protocol.Reply, err error) {
	t.out.Command(words...)
	t.add(&command{about: words[0], slot: -1, done: func(r protocol.Reply, _ bool) error {
		reply = r
		return failure("the "+words[0]+" command failed", r)
	}})
	return reply, t.Flush()
}

// AskMasters is Ask to all masters of a Redis Cluster, each of which has to know.
func (t *Target) AskMasters(words ...string) error {
	for _, addr := range t.masters() {
		t.out.Command(words...)
		t.add(&command{about: words[0], slot: -1, at: addr, done: func(r protocol.Reply, _ bool) error { return failure("the "+words[0]+" command failed", r) }})
	}
	return t.Flush()
}

// Exists asks whether a key is there, and calls yes if so, by the next Flush at the latest.
func (t *Target) Exists(db int, key string, yes func()) error {
	if err := t.Select(db); err != nil {
		return err
	}
	t.out.Command("EXISTS", key)
	t.add(&command{about: about(key), slot: slotOf(key), done: func(r protocol.Reply, _ bool) error {
		if r.Int > 0 {
			yes()
		}
		return failure(about(key), r)
	}})
	if t.full() {
		return t.Flush()
	}
	return nil
}

// UsedDatabases returns the databases in which a master has keys.
func (t *Target) UsedDatabases() (used []int, err error) {
	for _, addr := range t.masters() {
		t.out.Command("INFO", "keyspace")
		t.add(&command{about: "INFO", slot: -1, at: addr, done: func(r protocol.Reply, _ bool) error {
			for line := range strings.Lines(string(r.Str)) {
				var db int
				if _, err := fmt.Sscanf(line, "db%d:keys=", &db); err == nil && !slices.Contains(used, db) {
					used = append(used, db)
				}
			}
			return failure("the INFO command failed", r)
		}})
	}
	err = t.Flush()
	return used, err
}

// HasPrefix reports whether a database has a key that begins with prefix. The target must not be a Redis Cluster.
func (t *Target) HasPrefix(db int, prefix string) (bool, error) {
	if err := t.Select(db); err != nil {
		return false, err
	}
	defer t.Select(0) //nolint:errcheck // nothing is queued then
	var pattern []byte
	for _, c := range []byte(prefix) {
		pattern = append(pattern, '\\', c)
	}
	for cursor, more := "0", true; more; more = cursor != "0" {
		r, err := t.Ask("SCAN", cursor, "MATCH", string(pattern)+"*", "COUNT", "10000")
		switch {
		case err != nil:
			return false, err
		case len(r.Elems) != 2:
			return false, protocol.ErrReply
		case len(r.Elems[1].Elems) > 0:
			return true, nil
		}
		cursor = string(r.Elems[0].Str)
	}
	return false, nil
}

// masters are the servers that have slots, or the one that takes all.
func (t *Target) masters() []string {
	if t.slots == nil {
		return []string{""}
	}
	var all []string
	known := map[string]bool{}
	for _, addr := range t.slots {
		if addr != "" && !known[addr] {
			known[addr] = true
			all = append(all, addr)
		}
	}
	return all
}

// failure is what an error reply says.
func failure(about string, r protocol.Reply) error {
	if r.Kind != protocol.ErrorKind {
		return nil
	}
	return fmt.Errorf("%s: %w", about, respconn.ReplyError(r.Str))
}

// Reason returns the server's error reply if err wraps one, and otherwise err. It is for
// messages that already say what failed.
func Reason(err error) error {
	var reply respconn.ReplyError
	if errors.As(err, &reply) {
		return reply
	}
	return err
}

// add takes the command that was written into the batch.
func (t *Target) add(c *command) {
	c.frame = takeFrame(&t.out)
	t.queue = append(t.queue, c)
	t.bytes += len(c.frame)
}

// takeFrame returns the command that was written to out, and empties out.
func takeFrame(out *protocol.Writer) []byte {
	frame := out.Buffers(nil)[0]
	out.Reset(nil)
	return frame
}

// full tells whether the batch is to be sent.
func (t *Target) full() bool { return len(t.queue) >= batchCommands || t.bytes >= batchBytes }

// Flush sends what is gathered, reads the replies, and sends again what was not done: while a
// leader is chosen, a server starts, or slots move.
func (t *Target) Flush() error {
	list := t.queue
	t.queue, t.bytes = nil, 0
	var last time.Time // when a try first brought nothing
	for len(list) > 0 {
		left, why, err := t.exchange(list)
		switch {
		case err != nil:
			return err
		case len(left) < len(list):
			last = time.Time{}
		case last.IsZero():
			last = time.Now()
		case time.Since(last) > tryFor:
			return fmt.Errorf("gave up on %s after retrying for %v: %w", cmp.Or(left[0].about, about(left[0].key)), tryFor, why)
		}
		if list = left; len(list) > 0 {
			time.Sleep(tryEvery)
		}
	}
	return nil
}

// exchange sends commands to their servers, and returns those that are to be sent again.
func (t *Target) exchange(list []*command) (left []*command, why, err error) {
	var order []string
	byServer := map[string][]*command{}
	for len(list) > 0 {
		addr, n := t.serverOf(list[0]), 1
		for n < len(list) && t.serverOf(list[n]) == addr {
			n++
		}
		if byServer[addr] == nil {
			order = append(order, addr)
		}
		byServer[addr], list = append(byServer[addr], list[:n]...), list[n:]
	}
	for _, addr := range order {
		undone, reason, err := t.exchangeWith(addr, byServer[addr])
		if err != nil {
			return nil, nil, err
		}
		if len(undone) > 0 {
			left, why = append(left, undone...), reason
		}
	}
	if errors.Is(why, errMoved) || why != nil && t.slots != nil {
		if err := t.learnSlots(); err != nil {
			why = err
		}
	}
	return left, why, nil
}

func (t *Target) serverOf(c *command) string {
	switch {
	case c.at != "":
		return c.at
	case c.slot >= 0 && t.slots != nil && t.slots[c.slot] != "":
		return t.slots[c.slot]
	}
	return t.addrs[0]
}

var errMoved = errors.New("the server still redirects to another node (MOVED)")

// exchangeWith sends commands to one server. An error is of a command that cannot be done.
func (t *Target) exchangeWith(addr string, list []*command) (left []*command, why, err error) {
	c, err := t.connect(addr)
	if err == nil {
		err = c.selectDB(t.db)
	}
	var refused refusal
	if errors.As(err, &refused) {
		return nil, nil, err
	}
	if err == nil {
		err = c.send(list)
	}
	if err != nil {
		t.lose(addr)
		for _, cmd := range list {
			cmd.again = true // some may have been sent
		}
		return list, err, nil
	}
	for i, cmd := range list {
		r, err := c.reply(cmd)
		if err != nil { // nobody knows what became of the rest
			t.lose(addr)
			for _, rest := range list[i:] {
				rest.again = true
			}
			return append(left, list[i:]...), err, nil
		}
		if retry, reason := cmd.retry(r); retry {
			left, why = append(left, cmd), reason
		} else if err := cmd.done(r, cmd.again); err != nil {
			return nil, nil, err
		}
	}
	return left, why, nil
}

// retry tells whether a command is to be sent again, and why.
func (c *command) retry(r protocol.Reply) (yes bool, why error) {
	if r.Kind != protocol.ErrorKind {
		return false, nil
	}
	code, rest, _ := bytes.Cut(r.Str, []byte(" "))
	switch string(code) {
	case "MOVED":
		c.at, c.ask = "", false
		return true, errMoved
	case "ASK":
		if _, addr, ok := strings.Cut(string(rest), " "); ok {
			c.at, c.ask = addr, true
		}
	case "NOPERM":
		if c.instead == nil {
			return false, nil
		}
		c.frame, c.instead = c.instead(c.frame), nil
	case "UNKNOWNOUTCOME":
		c.again = true
	case "CLUSTERDOWN", "LOADING", "TRYAGAIN", "MASTERDOWN":
	default:
		return false, nil
	}
	return true, errors.New(string(r.Str))
}

func (t *Target) connect(addr string) (*conn, error) {
	if c := t.conns[addr]; c != nil {
		return c, nil
	}
	plain, err := t.dial(addr)
	if err != nil {
		return nil, err
	}
	c := &conn{Conn: respconn.New(plain), out: bufio.NewWriterSize(plain, writeBytes)}
	t.conns[addr] = c
	return c, nil
}

// lose gives up a connection, and the server as the one that is asked first if there is another.
func (t *Target) lose(addr string) {
	if c := t.conns[addr]; c != nil {
		c.Close()
		delete(t.conns, addr)
	}
	if t.addrs[0] == addr {
		t.addrs = append(append([]string{}, t.addrs[1:]...), addr)
	}
}

// refusal is an error that a server answered, where trying again is no help.
type refusal struct{ error }

func (r refusal) Unwrap() error { return r.error }

// selectDB has what is sent from now on run in a database. It waits for the reply, for else
// keys would come into another one.
func (c *conn) selectDB(db int) error {
	if c.db == db {
		return nil
	}
	r, err := c.call("SELECT", strconv.Itoa(db))
	if err != nil {
		return err
	}
	if r.Kind == protocol.ErrorKind {
		if again, why := new(command).retry(r); again {
			return why
		}
		return refusal{fmt.Errorf("database %d: %w", db, protocol.Error(r.Str))}
	}
	c.db = db
	return nil
}

// call sends one command outside any batch. It returns an error reply like any other reply.
func (c *conn) call(args ...string) (protocol.Reply, error) {
	c.SetTimeout(replyPatience)
	if err := c.Send(args...); err != nil {
		return protocol.Reply{}, err
	}
	return c.ReceiveAny()
}

// send writes commands in few system calls. A cluster commits the commands that arrive together in
// one log entry, so a write for each command would cost the servers several times the CPU time.
//
//nolint:errcheck // Flush returns the first error
func (c *conn) send(list []*command) error {
	c.SetTimeout(replyPatience)
	for _, cmd := range list {
		if cmd.ask {
			c.out.WriteString("*1\r\n$6\r\nASKING\r\n")
		}
		c.out.Write(cmd.frame)
	}
	return c.out.Flush()
}

// reply reads the reply of a command.
func (c *conn) reply(cmd *command) (protocol.Reply, error) {
	if cmd.ask {
		if _, err := c.ReceiveAny(); err != nil {
			return protocol.Reply{}, err
		}
	}
	return c.ReceiveAny()
}

// learnSlots asks which server has which slot.
func (t *Target) learnSlots() error {
	c, err := t.connect(t.addrs[0])
	var r protocol.Reply
	if err == nil {
		r, err = c.call("CLUSTER", "SLOTS")
	}
	if err != nil {
		t.lose(t.addrs[0])
		return err
	}
	slots := make([]string, protocol.Slots)
	host, _, err := net.SplitHostPort(t.addrs[0])
	if err != nil {
		host = t.addrs[0]
	}
	for _, e := range r.Elems {
		if len(e.Elems) < 3 || len(e.Elems[2].Elems) < 2 {
			return fmt.Errorf("%s sent a malformed reply to CLUSTER SLOTS", t.addrs[0])
		}
		at := string(e.Elems[2].Elems[0].Str)
		if at == "" || at == "?" {
			at = host // Redis says so of the one that is asked
		}
		addr := net.JoinHostPort(at, strconv.FormatInt(e.Elems[2].Elems[1].Int, 10))
		for n := max(e.Elems[0].Int, 0); n <= min(e.Elems[1].Int, int64(len(slots)-1)); n++ {
			slots[n] = addr
		}
	}
	t.slots = slots
	return nil
}
