package migrate

import (
	"context"
	"errors"
	"strconv"
	"syscall"

	"github.com/cachedserver/cached/internal/respconn"
	"github.com/cachedserver/cached/protocol"
)

// target is the server that receives the keys.
type target struct {
	dialer Dialer
	req    *request
	conn   *respconn.Conn // nil until there is a key to send
}

// connect dials, authenticates and selects the database, unless the target is already connected.
func (t *target) connect() error {
	if t.conn != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), t.req.timeout)
	defer cancel()
	conn, err := t.dialer.Dial(ctx, t.req.addr)
	if errors.Is(err, syscall.ECONNREFUSED) {
		return errWrite // Redis notices a refused connection only when it writes
	}
	if err != nil {
		return errConnect
	}
	t.conn = respconn.New(conn)
	if t.req.auth != nil {
		if err := t.do(t.req.auth...); err != nil {
			return err
		}
	}
	if t.req.db == 0 {
		return nil
	}
	return t.do([]byte("SELECT"), strconv.AppendInt(nil, t.req.db, 10))
}

// do runs a command on the target, and discards the reply unless it is an error.
func (t *target) do(args ...[]byte) error {
	var w protocol.Writer
	w.Array(len(args))
	for _, arg := range args {
		w.Bulk(arg)
	}
	encoded, _ := w.Bytes()
	t.conn.SetTimeout(t.req.timeout)
	if err := t.conn.SendEncoded(encoded); err != nil {
		return errWrite
	}
	_, err := t.conn.Receive()
	if text, ok := err.(respconn.ReplyError); ok {
		return errRejected([]byte(text))
	}
	if err != nil {
		return errRead
	}
	return nil
}

func (t *target) close() {
	if t.conn != nil {
		t.conn.Close()
	}
}
