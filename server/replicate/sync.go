package replicate

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/cachedserver/cached/internal/errtext"
	"github.com/cachedserver/cached/protocol"
)

// say sends a command.
func (s *session) say(words ...string) error {
	var w protocol.Writer
	w.Command(words...)
	b, _ := w.Bytes()
	s.sending.Lock()
	defer s.sending.Unlock()
	s.conn.SetWriteDeadline(time.Now().Add(s.o.Timeout()))
	_, err := s.conn.Write(b)
	return err
}

// line reads a line that is not empty: a master sends empty ones while it works.
func (s *session) line() (string, error) {
	for {
		line, err := s.in.ReadString('\n')
		if err != nil {
			return "", explainEOF(err)
		}
		if line = strings.TrimSpace(line); line != "" {
			return line, nil
		}
	}
}

// ask sends a command and returns the line that answers it.
func (s *session) ask(words ...string) (string, error) {
	if err := s.say(words...); err != nil {
		return "", fmt.Errorf("cannot send %s: %w", words[0], err)
	}
	return s.line()
}

// greet says who we are. A master that does not know an option says so, and that
// does no harm.
func (s *session) greet() error {
	self := s.o
	if self.Refresh != nil {
		self.Refresh(&self)
	}
	answer, err := s.ask("PING")
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET):
		return errtext.Reword(err, "the master closed the connection without replying. Check that the port is a client port. If it uses TLS, set tls-replication yes")
	case strings.HasPrefix(answer, "-NOAUTH") && self.Password == "":
		return errtext.Reword(protocol.Error(answer[1:]), "the master requires a password (NOAUTH). Set masterauth, and also masteruser for an ACL user")
	case err != nil:
		return err
	case refused(answer) && self.Password == "":
		return errtext.Reword(protocol.Error(answer[1:]), "the master rejected an unauthenticated PING: %q", answer)
	}
	if self.Password != "" {
		words := []string{"AUTH", self.Password}
		if self.User != "" {
			words = []string{"AUTH", self.User, self.Password}
		}
		if answer, err = s.ask(words...); err != nil {
			return err
		} else if refused(answer) {
			return errtext.Reword(protocol.Error(answer[1:]), "the master rejected the credentials in masteruser and masterauth: %s", answer)
		}
	}
	options := [][]string{{"listening-port", strconv.Itoa(self.Port)}, {"capa", "eof", "capa", "psync2"}, {"capa", Own}, {"version", asValkey}}
	if self.Announce != "" {
		options = append(options, []string{"ip-address", self.Announce})
	}
	for _, o := range options {
		if _, err := s.ask(append([]string{"REPLCONF"}, o...)...); err != nil {
			return err
		}
	}
	return nil
}

// asValkey is the release of Valkey whose full syncs are read. Without it Valkey 9.1 sends the format
// of 8.1, and breaks off at a value that this has no form for.
const asValkey = "9.0.0"

// Own is the capability by which cached knows cached: it takes each command that
// the other may send.
const Own = "cached"

// ErrSyncRefused matches the error of a link whose master rejected PSYNC. That error also wraps the reply as a protocol.Error.
var ErrSyncRefused = errors.New("the master refused to replicate")

func refused(answer string) bool { return strings.HasPrefix(answer, "-") }

// sync agrees with the master on where to begin.
func (s *session) sync(ctx context.Context) error {
	from := s.Position()
	words := []string{"PSYNC", "?", "-1"}
	if from.ID != "" {
		words = []string{"PSYNC", from.ID, strconv.FormatInt(from.Offset+1, 10)}
	}
	if s.o.Request != nil {
		words = s.o.Request
	}
	answer, err := s.ask(words...)
	if err != nil {
		return err
	}
	f := strings.Fields(answer)
	switch {
	case f[0] == "+CONTINUE":
		if len(f) > 1 {
			s.moveTo(Position{ID: f[1], Offset: from.Offset, DB: from.DB})
		}
		s.partial.Add(1)
		s.o.Log.Info("resuming replication with a partial resync", "offset", from.Offset)
		return nil
	case f[0] == "+FULLRESYNC" && len(f) == 3:
		offset, err := strconv.ParseInt(f[2], 10, 64)
		if err != nil {
			return fmt.Errorf("unexpected reply to PSYNC from the master: %q", answer)
		}
		return s.copyAll(ctx, Position{ID: f[1], Offset: offset})
	case refused(answer):
		return errtext.Reword(errors.Join(ErrSyncRefused, protocol.Error(answer[1:])), "unexpected reply to PSYNC from the master: %q", answer)
	}
	return fmt.Errorf("unexpected reply to PSYNC from the master: %q", answer)
}

// copyAll takes the master's snapshot, behind which its history goes on at p.
func (s *session) copyAll(ctx context.Context, p Position) error {
	s.moveTo(Position{})
	s.state.Store(int32(Syncing))
	head, err := s.line() // comes when the master has begun
	if err != nil {
		return err
	}
	in, err := s.body(head)
	if err != nil {
		return err
	}
	began := time.Now()
	s.o.Log.Info("receiving the master's snapshot", "size", strings.TrimPrefix(head, "$"))
	if p.DB, err = s.o.To.Load(ctx, in); err != nil {
		return fmt.Errorf("%w: %w", errCopy, err)
	}
	if _, err := io.Copy(io.Discard, in); err != nil {
		return fmt.Errorf("the snapshot transfer failed: %w", err)
	}
	s.moveTo(p)
	s.full.Add(1)
	s.o.Log.Info("full resync from the master completed", "offset", p.Offset, "took", time.Since(began).Round(time.Millisecond).String())
	return nil
}

// body is a reader of the snapshot that a line announces: by its size, or, since
// the master did not know that yet, by what stands behind it.
func (s *session) body(head string) (io.Reader, error) {
	if mark, ok := strings.CutPrefix(head, "$EOF:"); ok && len(mark) == markLen {
		return &marked{in: s.in, mark: []byte(mark)}, nil
	}
	size, err := strconv.ParseInt(strings.TrimPrefix(head, "$"), 10, 64)
	if err != nil || head[0] != '$' || size < 0 {
		return nil, fmt.Errorf("invalid snapshot header from the master: %q", head)
	}
	return &sized{io.LimitedReader{R: s.in, N: size}}, nil
}

// sized is a snapshot of a known size; one that is cut off is a fault.
type sized struct{ io.LimitedReader }

// Read reads on.
func (r *sized) Read(b []byte) (int, error) {
	n, err := r.LimitedReader.Read(b)
	if err == io.EOF && r.N > 0 {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}

// markLen is the length of what ends a snapshot of unknown size.
const markLen = 40

// marked is a snapshot that ends before a mark.
type marked struct {
	in    *bufio.Reader
	mark  []byte
	ended bool
}

// Read reads on. The mark is taken from the input, and nothing behind it.
func (r *marked) Read(b []byte) (int, error) {
	if r.ended {
		return 0, io.EOF
	}
	if _, err := r.in.Peek(markLen); err != nil {
		if errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
		return 0, fmt.Errorf("the transfer stopped early (%w)", err)
	}
	have, _ := r.in.Peek(r.in.Buffered())
	n := bytes.Index(have, r.mark)
	switch {
	case n == 0:
		r.in.Discard(markLen)
		r.ended = true
		return 0, io.EOF
	case n < 0:
		n = len(have) - markLen + 1
	}
	n = copy(b, have[:n])
	r.in.Discard(n)
	return n, nil
}
