package migrate

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cachedserver/cached/cmd/internal/load"
	"github.com/cachedserver/cached/internal/errcode"
	"github.com/cachedserver/cached/internal/respconn"
	"github.com/cachedserver/cached/protocol"
)

// stallTimeout is how long a server may take to make any progress.
const stallTimeout = 30 * time.Second

// node is a connection to one server. It never resends a command. After a network error, the next
// call dials again. One goroutine at a time uses it.
type node struct {
	addr string
	dial load.Dial
	conn *respconn.Conn // nil: not connected
	db   int            // selected on conn, as the server numbers it

	encrypted bool // the latest connection used TLS

	chosen  load.Databases // the databases that are used, and their numbers on this server
	omitted []int          // databases that are treated as empty
	noTouch bool           // reads must not count as accesses for eviction
	timeout time.Duration  // 0: stallTimeout
}

// batch is a pipeline of encoded commands.
type batch struct {
	out protocol.Writer
	n   int
}

func (b *batch) add(words ...string) {
	b.out.Command(words...)
	b.n++
}

func (n *node) close() {
	if n.conn != nil {
		n.conn.Close()
		n.conn = nil
	}
}

func (n *node) connect() error {
	if n.conn != nil {
		return nil
	}
	conn, err := n.dial(n.addr)
	if err != nil {
		return err
	}
	_, n.encrypted = conn.(*tls.Conn)
	n.conn, n.db = respconn.NewWithStallTimeout(conn, cmp.Or(n.timeout, stallTimeout)), 0
	if n.noTouch {
		if _, err := n.do("CLIENT", "NO-TOUCH", "ON"); !isReply(err) { // the preflight warns of a refusal
			return err
		}
	}
	return nil
}

// pipeline sends a batch to the selected database and passes every reply to handle.
func (n *node) pipeline(b *batch, handle func(i int, r protocol.Reply) error) error {
	if b.n == 0 {
		return nil
	}
	if err := n.connect(); err != nil {
		return err
	}
	encoded, _ := b.out.Bytes()
	var handled error
	err := n.conn.Pipeline(encoded, b.n, func(i int, r protocol.Reply) error {
		if handled == nil {
			handled = handle(i, r)
		}
		return nil
	})
	if err != nil {
		n.close()
		return fmt.Errorf("the connection to %s failed: %w", n.addr, err)
	}
	return handled
}

// query runs a batch in a database and returns the replies. An error reply is an error.
func (n *node) query(db int, b *batch) (replies []protocol.Reply, err error) {
	if err := n.use(db); err != nil {
		return nil, err
	}
	err = n.pipeline(b, func(_ int, r protocol.Reply) error {
		replies = append(replies, r)
		return replyError(r)
	})
	return replies, err
}

// do runs one command in the selected database.
func (n *node) do(words ...string) (reply protocol.Reply, err error) {
	var b batch
	b.add(words...)
	err = n.pipeline(&b, func(_ int, r protocol.Reply) error {
		if reply = r; r.Kind == protocol.ErrorKind {
			return fmt.Errorf("%s rejected %s: %w", n.addr, commandName(words), replyError(r))
		}
		return nil
	})
	return reply, err
}

// commandName returns a command and its subcommand, but no arguments, which may be private data.
func commandName(words []string) string {
	if len(words) > 1 && slices.Contains([]string{"CLIENT", "CLUSTER", "CONFIG", "FEED", "FUNCTION", "NODE"}, words[0]) {
		return words[0] + " " + words[1]
	}
	return words[0]
}

// in runs one command in a database.
func (n *node) in(db int, words ...string) (protocol.Reply, error) {
	if err := n.use(db); err != nil {
		return protocol.Reply{}, err
	}
	return n.do(words...)
}

func (n *node) use(db int) error {
	db = n.chosen.Target(db)
	if err := n.connect(); err != nil || n.db == db {
		return err
	}
	_, err := n.do("SELECT", strconv.Itoa(db))
	if err == nil {
		n.db = db
	}
	return err
}

func replyError(r protocol.Reply) error {
	if r.Kind != protocol.ErrorKind {
		return nil
	}
	// The error for an unknown command repeats the arguments, which may be private data.
	text, _, _ := strings.Cut(string(r.Str), ", with args beginning with")
	return respconn.ReplyError(text)
}

// isReply reports whether err is an error reply, as opposed to a network error.
func isReply(err error) bool { return errors.As(err, new(respconn.ReplyError)) }

// isTransient reports whether an error reply is caused by a failover, a restart or overload.
func isTransient(reply string) bool {
	code, _, _ := strings.Cut(reply, " ")
	return slices.Contains([]string{"CLUSTERDOWN", "TRYAGAIN", "UNKNOWNOUTCOME", "LOADING", "MASTERDOWN", "NOMASTERLINK", "BUSY"}, code)
}

// fields are the fields of an INFO reply.
type fields map[string]string

// int returns a numeric field, or 0 if it is missing.
func (f fields) int(name string) int64 {
	n, _ := protocol.ParseInt([]byte(f[name]))
	return n
}

func (n *node) info(section ...string) (fields, error) {
	r, err := n.do(append([]string{"INFO"}, section...)...)
	return parseInfo(r), err
}

func parseInfo(r protocol.Reply) fields {
	f := fields{}
	for line := range strings.Lines(string(r.Str)) {
		if name, text, ok := strings.Cut(strings.TrimSpace(line), ":"); ok {
			f[name] = text
		}
	}
	return f
}

// keyspace returns the number of keys in each of the server's databases that has any.
func (n *node) keyspace() (map[int]int64, error) {
	f, err := n.info("keyspace")
	counts := map[int]int64{}
	for name, text := range f { // order: the result is a map
		var db int
		var count int64
		if _, err := fmt.Sscanf(name+":"+text, "db%d:keys=%d", &db, &count); err == nil && count > 0 {
			counts[db] = count
		}
	}
	return counts, err
}

// databases returns the chosen databases that have keys, and their total number of keys.
func (n *node) databases() (used []int, keys int64, err error) {
	counts, err := n.keyspace()
	for number, count := range counts { // order: sorted below
		if db, ok := n.chosen.Source(number); ok && !slices.Contains(n.omitted, db) {
			used, keys = append(used, db), keys+count
		}
	}
	slices.Sort(used)
	return used, keys, err
}

const pageKeys = 500

// scanPage returns one page of a database's keys and the next cursor, which is "0" at the end.
func (n *node) scanPage(db int, cursor string) (keys []string, next string, err error) {
	r, err := n.in(db, "SCAN", cursor, "COUNT", strconv.Itoa(pageKeys))
	if err != nil {
		return nil, "", err
	}
	if len(r.Elems) != 2 {
		return nil, "", fmt.Errorf("%s sent a malformed reply to SCAN", n.addr)
	}
	for _, e := range r.Elems[1].Elems {
		if key := string(e.Str); key != markerKey {
			keys = append(keys, key)
		}
	}
	return keys, string(r.Elems[0].Str), nil
}

// scan passes all keys to visit, page by page. It accesses the node only inside guard.
func (n *node) scan(guard func(func() error) error, visit func(db int, keys []string) error) error {
	var used []int
	if err := guard(func() (err error) { used, _, err = n.databases(); return err }); err != nil {
		return err
	}
	for _, db := range used {
		for cursor, more := "0", true; more; more = cursor != "0" {
			var keys []string
			if err := guard(func() (err error) { keys, cursor, err = n.scanPage(db, cursor); return err }); err != nil {
				return err
			}
			if err := visit(db, keys); err != nil {
				return err
			}
		}
	}
	return nil
}

// unguarded is the guard for a node that no other goroutine uses.
func unguarded(f func() error) error { return f() }

// libraries returns the sorted source code of the function libraries.
func (n *node) libraries() (code []string, err error) {
	r, err := n.do("FUNCTION", "LIST", "WITHCODE")
	if errcode.Is(err, errcode.UnknownCommand) {
		return nil, nil
	}
	for _, library := range r.Elems {
		for i := 0; i+1 < len(library.Elems); i += 2 {
			if string(library.Elems[i].Str) == "library_code" {
				code = append(code, string(library.Elems[i+1].Str))
			}
		}
	}
	slices.Sort(code)
	return code, err
}
