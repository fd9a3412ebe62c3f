package server

import (
	"context"
	"errors"
	"net"
	"strconv"
	"syscall"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/internal/argv"
)

// migrateCommands is MIGRATE, which runs on a worker: it waits for another server.
//
// Nothing is locked while it waits. A key is watched before it is read, and goes from
// here only if nobody has changed it by the time that the other side has it; else it is
// sent again.
func migrateCommands() []local {
	const use = command.RW | command.Access | command.Delete
	return []local{{
		Command: command.Command{
			Name: "MIGRATE", Group: "generic", Since: "2.6.0", Complexity: "O(N) where N is the size of the values",
			Syntax: "host port <key | \"\"> destination-db timeout [COPY] [REPLACE] " +
				"[<AUTH password | AUTH2 username password>] [KEYS key [key ...]]",
			Summary: "Moves keys to another server.",
			Flags:   command.Write | command.Unbounded,
			Keys: []command.KeySpec{
				{Flags: use, Index: 3, Step: 1, None: func(key []byte) bool { return len(key) == 0 }},
				{Flags: use | command.Incomplete, Keyword: "KEYS", From: -2, Instead: 3, Last: -1, Step: 1},
			},
			Categories: command.CatDangerous,
			Tips:       []string{admin.TipVaries},
			Notes: []string{
				"Scripts cannot call MIGRATE. Cluster nodes reject MIGRATE, because a cluster rebalances its keys automatically.",
				"Other clients are served during the transfer. A key that changes during the transfer is sent again.",
			},
		},
		run:     (*session).migrate,
		lingers: true,
		secret:  migrateSecret,
	}}
}

// migrateSecret hides what stands behind AUTH and AUTH2.
func migrateSecret(_ *session, args [][]byte, i int) bool {
	behind := func(word string, n int) bool { return i-n > 5 && i-n < len(args) && argv.Is(args[i-n], word) }
	return behind("AUTH", 1) || behind("AUTH2", 1) || behind("AUTH2", 2)
}

// migration is one MIGRATE.
type migration struct {
	*session
	call          *engine.Call
	addr          string
	keys          [][]byte
	db            int64
	timeout       time.Duration // of each step
	copy, replace bool
	auth          [][]byte // AUTH and its arguments

	conn net.Conn
	in   *protocol.Decoder
}

func (s *session) migrate(c *engine.Call) {
	m := migration{session: s, call: c, addr: net.JoinHostPort(string(c.Args[1]), string(c.Args[2]))}
	out, cmd, args := c.Out, c.Cmd, c.Args
	err := m.read(args)
	if err == nil && s.srv.clustered() {
		err = errMigrateInCluster
	}
	moved := 0
	if err == nil {
		moved, err = m.run()
	}
	c.Out, c.Cmd, c.Args = out, cmd, args
	switch {
	case err != nil:
		c.Out.Error(err)
	case moved == 0:
		c.Out.Simple("NOKEY")
	default:
		c.Out.OK()
	}
}

// read takes the arguments apart.
func (m *migration) read(args [][]byte) error {
	for i := 6; i < len(args); i++ {
		left := len(args) - 1 - i
		switch word := args[i]; {
		case argv.Is(word, "COPY"):
			m.copy = true
		case argv.Is(word, "REPLACE"):
			m.replace = true
		case argv.Is(word, "AUTH") && left >= 1:
			m.auth = [][]byte{[]byte("AUTH"), args[i+1]}
			i++
		case argv.Is(word, "AUTH2") && left >= 2:
			m.auth = [][]byte{[]byte("AUTH"), args[i+1], args[i+2]}
			i += 2
		case argv.Is(word, "KEYS") && len(args[3]) > 0:
			return errMigrateKeys
		case argv.Is(word, "KEYS"):
			m.keys = args[i+1:]
			i = len(args)
		default:
			return protocol.ErrSyntax
		}
	}
	if m.keys == nil && len(args[3]) > 0 {
		m.keys = args[3:4]
	}
	if named := m.call.Cmd.KeysOf(args, nil); len(named) != len(m.keys) {
		return protocol.ErrSyntax // rights were asked for other keys
	}
	ms, ok := protocol.ParseInt(args[5])
	db, well := protocol.ParseInt(args[4])
	if !ok || !well {
		return protocol.ErrNotInteger
	}
	if ms <= 0 {
		ms = 1000
	}
	m.db, m.timeout = db, time.Duration(min(ms, int64(time.Hour/time.Millisecond)))*time.Millisecond
	return nil
}

// run moves the keys, and tells how many there were.
func (m *migration) run() (moved int, err error) {
	defer m.hangUp()
	var fault error // the first key that the other side refused
	for _, key := range m.keys {
		there, err := m.move(key)
		if there {
			moved++
		}
		if _, refused := err.(refusedThere); refused && fault == nil {
			fault = err
		} else if err != nil && !refused {
			return moved, err
		}
	}
	return moved, fault
}

// move brings one key over. There: it existed.
func (m *migration) move(key []byte) (there bool, err error) {
	replace := m.replace
	for until := time.Now().Add(m.timeout); ; {
		g, err := m.srv.log.Watch(m.call.DB, m.call.Now, key)
		if err != nil {
			return there, err
		}
		gone, err := m.send(key, g, replace)
		m.srv.log.Unwatch([]engine.Guard{g})
		switch {
		case err != nil:
			return there, err
		case gone == absent && there: // who deleted it meant all of it
			return true, m.ask([]byte("DEL"), key)
		case gone == absent:
			return false, nil
		case gone == done:
			return true, nil
		case time.Now().After(until):
			return true, errMigrateBusy
		}
		there, replace = true, true
	}
}

// outcome is what became of one attempt.
type outcome int

const (
	absent  outcome = iota // there is no such key
	done                   // it is over there
	changed                // somebody wrote to it meanwhile
)

// send dumps a key, has the other side restore it, and deletes it here.
func (m *migration) send(key []byte, g engine.Guard, replace bool) (outcome, error) {
	m.call.Now = m.srv.now().UnixMilli()
	payload, ttl, ok := m.dump(key)
	if !ok {
		return absent, nil
	}
	if err := m.connect(); err != nil {
		return done, err
	}
	words := [][]byte{[]byte("RESTORE"), key, strconv.AppendInt(nil, ttl, 10), payload}
	if replace {
		words = append(words, []byte("REPLACE"))
	}
	if err := m.ask(words...); err != nil {
		return done, err
	}
	if m.copy {
		return done, nil
	}
	b := m.batch(key, []engine.Guard{g})
	b.Body = func(t *engine.Tx) { m.do(t, b.Out, "DEL", key) }
	m.srv.log.Transact(b)
	if b.Broken {
		return changed, b.Err
	}
	m.srv.borrowed.Add(1)
	return done, b.Err
}

// batch is one of a single key.
func (m *migration) batch(key []byte, guards []engine.Guard) *engine.Batch {
	return &engine.Batch{DB: m.call.DB, Now: m.call.Now, Keys: [][]byte{key}, Guards: guards, Out: new(protocol.Writer)}
}

// do runs a command of the table within a batch.
func (m *migration) do(t *engine.Tx, out *protocol.Writer, name string, key []byte) {
	c := m.call
	c.Cmd, c.Args, c.Out = m.srv.table.Find(name), [][]byte{[]byte(name), key}, out
	t.Run(c)
}

// dump reads the key's value and how long it has to live, 0 for ever.
func (m *migration) dump(key []byte) (payload []byte, ttl int64, ok bool) {
	b := m.batch(key, nil)
	b.Body = func(t *engine.Tx) {
		m.do(t, b.Out, "DUMP", key)
		m.do(t, b.Out, "PTTL", key)
	}
	m.srv.log.Transact(b)
	raw, _ := b.Out.Bytes()
	value, n, err := protocol.DecodeReply(raw)
	if err != nil || value.Kind != protocol.BulkKind || value.Str == nil {
		return nil, 0, false
	}
	left, _, err := protocol.DecodeReply(raw[n:])
	if err != nil || left.Kind != protocol.IntKind || left.Int == -2 {
		return nil, 0, false
	}
	if left.Int >= 0 {
		ttl = max(left.Int, 1)
	}
	return value.Str, ttl, true
}

// connect reaches the other side, unless it is reached.
func (m *migration) connect() error {
	if m.conn != nil {
		return nil
	}
	ctx, stop := context.WithTimeout(context.Background(), m.timeout)
	defer stop()
	conn, err := m.srv.certs.Dial(ctx, m.addr)
	if errors.Is(err, syscall.ECONNREFUSED) {
		return errMigrateWrite // as Redis says it, which notices by its first write
	}
	if err != nil {
		return errMigrateConnect
	}
	m.conn, m.in = conn, protocol.NewDecoder(conn)
	if m.auth != nil {
		if err := m.ask(m.auth...); err != nil {
			return err
		}
	}
	if m.db == 0 {
		return nil
	}
	return m.ask([]byte("SELECT"), strconv.AppendInt(nil, m.db, 10))
}

// refusedThere is what the other side said against it.
type refusedThere struct{ error }

// ask has the other side run a command. Its answer is of no interest, unless it is an
// error.
func (m *migration) ask(words ...[]byte) error {
	var w protocol.Writer
	w.Array(len(words))
	for _, word := range words {
		w.Bulk(word)
	}
	b, _ := w.Bytes()
	m.conn.SetDeadline(time.Now().Add(m.timeout))
	if _, err := m.conn.Write(b); err != nil {
		return errMigrateWrite
	}
	answer, err := m.in.Read()
	switch {
	case err != nil:
		return errMigrateRead
	case answer.Kind == protocol.ErrorKind:
		return refusedThere{errMigrateRefused(answer.Str)}
	}
	return nil
}

func (m *migration) hangUp() {
	if m.conn != nil {
		m.conn.Close()
	}
}
