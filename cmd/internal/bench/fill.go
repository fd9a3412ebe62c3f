package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/cachedserver/cached/internal/errtext"
	"github.com/cachedserver/cached/internal/loadgen"
	"github.com/cachedserver/cached/protocol"
)

// fill stores a value at each key, so that reads find one.
func (l *Load) fill(ctx context.Context, s Server) error {
	value := strings.Repeat("x", l.Value)
	err := l.each(ctx, s, "filling", "write", func(b []byte, i int) []byte {
		b = append(b, "*3\r\n$3\r\nSET\r\n"...)
		b = l.appendKeyArgument(b, i)
		b = append(b, "$"+strconv.Itoa(l.Value)+"\r\n"...)
		return append(append(b, value...), "\r\n"...)
	})
	if errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}

// clean deletes all keys, also after an interruption.
func (l *Load) clean(s Server) error {
	err := l.each(context.Background(), s, "deleting", "delete", func(b []byte, i int) []byte {
		return l.appendKeyArgument(append(b, "*2\r\n$6\r\nUNLINK\r\n"...), i)
	})
	if err != nil {
		return fmt.Errorf("%w. Delete any leftover keys that start with %q", err, l.Prefix)
	}
	return nil
}

func (l *Load) appendKeyArgument(b []byte, i int) []byte {
	b = append(b, "$"+strconv.Itoa(len(l.Prefix)+keyDigits)+"\r\n"...)
	return append(appendKey(b, l.Prefix, i), "\r\n"...)
}

// batchBytes bounds what is sent before its replies are read.
const (
	batchBytes = 256 << 10
	batchKeys  = 1000
)

// each sends a command for each key. Progress reports use what, and errors use verb.
func (l *Load) each(ctx context.Context, s Server, what, verb string, command func(b []byte, i int) []byte) error {
	c, err := s.Dial()
	if err != nil {
		return err
	}
	defer c.Close()
	var w loadgen.Batch
	buf := make([]byte, 64<<10)
	for i := 0; i < l.Keys; {
		if ctx.Err() != nil {
			return ctx.Err() //nolint:wrapcheck // nothing to add
		}
		l.tell(s, what, float64(i)/float64(l.Keys))
		w.Out, w.Expect = w.Out[:0], 0
		for i < l.Keys && len(w.Out) < batchBytes && w.Expect < batchKeys {
			w.Out = command(w.Out, i)
			w.Expect++
			i++
		}
		if err := l.exchange(c, &w, buf); err != nil {
			return fmt.Errorf("cannot %s the test keys on the server (%s): %w", verb, s.Name, err)
		}
	}
	return nil
}

// exchange sends a batch and reads its replies, of which none may be an error.
func (l *Load) exchange(c net.Conn, w *loadgen.Batch, buf []byte) error {
	c.SetDeadline(time.Now().Add(loadgen.ReplyTimeout)) //nolint:errcheck // a failure shows at once
	if _, err := c.Write(w.Out); err != nil {
		return err
	}
	for w.Expect > 0 {
		n, err := c.Read(buf)
		if errors.Is(err, io.EOF) {
			return errtext.Reword(err, "the connection was closed")
		} else if err != nil {
			return err
		}
		if err := w.Take(buf[:n]); err != nil {
			return err
		}
	}
	if protocol.Error(w.Err).Code() == "MOVED" {
		return errors.New("this port is for Redis Cluster clients. Use cached's normal client port (6379 by default)")
	}
	if w.Errors > 0 {
		return errors.New(w.Err)
	}
	return nil
}
