package client

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"strings"

	"github.com/redis/rueidis"
)

// Errors that callers may test with errors.Is.
var (
	// ErrNotFound: there is no such key, or the loader said so a while ago.
	ErrNotFound = errors.New("client: not found")
	// ErrNotStored: the condition of a Set (NX, XX, IfEqual) did not hold.
	ErrNotStored = errors.New("client: condition not met, nothing stored")
	// ErrUnavailable: no server took the command; it was surely not run.
	ErrUnavailable = errors.New("client: server unavailable")
	// ErrNoQuorum: the key's partition has no majority; the command was surely
	// not run. It is an ErrUnavailable too.
	ErrNoQuorum = errors.New("client: partition has no quorum")
	// ErrTimeout: no answer within the client's command timeout.
	ErrTimeout = errors.New("client: request timed out")
	// ErrAmbiguous: a write was sent and its outcome is unknown. It is not
	// repeated by the client, but for those that are Idempotent.
	ErrAmbiguous = errors.New("client: outcome of the write is unknown")
	// ErrConflict: a transaction's watched keys changed again and again.
	ErrConflict = errors.New("client: transaction aborted because watched keys kept changing")
	// ErrClosed: the client was closed.
	ErrClosed = errors.New("client: closed")
	// ErrGap: a subscription lost its connection: messages may be missing here.
	ErrGap = errors.New("client: subscription interrupted, messages may be missing")
	// ErrLoader: a Cache's loader failed; it wraps the loader's own error.
	ErrLoader = errors.New("client: loader failed")
	// ErrLoaderPanic: a Cache's loader panicked. It is an ErrLoader too.
	ErrLoaderPanic = errors.New("client: loader panicked")
	// ErrOverloaded: the cache is down and all direct loads that Policy.OnDown
	// allows are under way.
	ErrOverloaded = errors.New("client: the cache is unavailable, and too many loader calls are already running; retry later or raise the limit in Policy.OnDown")
	// ErrInvalidate: Update's commit succeeded, but whether the cache heard of
	// it is unknown: invalidate again.
	ErrInvalidate = errors.New("client: the database update committed, but cache invalidation may have failed")
	// ErrCodec: a value cannot be encoded, or what is stored cannot be decoded.
	ErrCodec = errors.New("client: cannot encode or decode a value")
	// ErrEvictable: the server could evict a job, session or lock, and the client cannot prevent that. Nothing was stored.
	ErrEvictable = errors.New("client: the server could evict these keys")
)

// ServerError is an error that the server answered: the command was not run, or
// ran and failed as the text says.
type ServerError struct {
	Code    string // the first word: "ERR", "WRONGTYPE", "NOAUTH", ...
	Message string // the whole text, as sent
}

// Error returns the text as the server sent it.
func (e *ServerError) Error() string { return e.Message }

// Error is a failed call: what was tried, what is known of its outcome, and why.
type Error struct {
	Op      string // the command, e.g. "SET"
	Outcome error  // one of this package's sentinels
	Cause   error  // what the link or the server said
}

// Error names the operation, its outcome and the cause.
func (e *Error) Error() string { return errorPrefix + e.text() }

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Cause }

// Is reports the outcome, and that a lost quorum is a kind of unavailability.
func (e *Error) Is(target error) bool {
	return target == e.Outcome || e.Outcome == ErrNoQuorum && target == ErrUnavailable
}

// IsDown reports that err says nothing about the key and all about the cache: it
// was not reached, has no quorum, or did not answer.
func IsDown(err error) bool {
	return errors.Is(err, ErrUnavailable) || errors.Is(err, ErrTimeout) || errors.Is(err, ErrAmbiguous) || errors.Is(err, ErrClosed)
}

// dialError marks a connection that failed before any command was sent on it.
type dialError struct {
	err       error
	handshake bool // the server was reached, but TLS or the protocol handshake failed
	stalled   bool // the wait for the handshake timed out or was canceled
}

func (e *dialError) Error() string { return e.err.Error() }
func (e *dialError) Unwrap() error { return e.err }

// dialOutcome returns the sentinel for a failed Dial that may succeed later. It returns nil if
// the caller canceled, or if the configuration is wrong, such as a password or a certificate.
func dialOutcome(err error) error {
	if re, answered := rueidis.IsRedisErr(err); answered {
		var refusal *Error
		if errors.As(judgeReply(&request{kind: read}, re.Error()).err, &refusal) {
			return refusal.Outcome
		}
		return nil
	}
	var dial *dialError
	var network *net.OpError
	switch {
	case errors.Is(err, context.Canceled):
		return nil
	case errors.As(err, &dial) && !dial.handshake, timedOut(err), errors.Is(err, io.EOF), errors.Is(err, rueidis.ErrNoSlot),
		errors.As(err, &network) && (network.Op == "read" || network.Op == "write"):
		return ErrUnavailable
	}
	return nil
}

// verdict is what a failed attempt means.
type verdict struct {
	err   error
	again bool // the same request may be sent once more
}

// judge turns the transport's error into what is known of the request's outcome.
func (c *Client) judge(ctx context.Context, q *request, err error) verdict {
	if rueidis.IsRedisNil(err) {
		return verdict{err: ErrNotFound}
	}
	if re, ok := rueidis.IsRedisErr(err); ok {
		return judgeReply(q, re.Error())
	}
	var dial *dialError
	switch {
	case c.closed.Load():
		return verdict{err: &Error{q.name, ErrClosed, err}}
	case errors.As(err, &dial) && dial.stalled:
		return c.judgeStall(ctx, q, err)
	case dial != nil, errors.Is(err, rueidis.ErrNoSlot):
		if ctx.Err() != nil {
			return verdict{err: ctx.Err()}
		}
		return verdict{&Error{q.name, q.undone(ErrUnavailable), err}, true}
	case ctx.Err() != nil:
		if q.repeatable() {
			return verdict{err: ctx.Err()}
		}
		return verdict{err: &Error{q.name, ErrAmbiguous, ctx.Err()}}
	case !q.repeatable():
		return verdict{err: &Error{q.name, ErrAmbiguous, err}}
	case timedOut(err):
		return verdict{err: &Error{q.name, ErrTimeout, err}}
	}
	return verdict{&Error{q.name, q.lost(), err}, true}
}

// judgeStall judges a request that waited in vain for a handshake. It is retried only if another server
// can take it, and if the command timeout has not ended the wait.
func (c *Client) judgeStall(ctx context.Context, q *request, err error) verdict {
	l := c.link.Load()
	r := l.router.Load()
	rotated := !l.cluster && len(c.target.addrs) > 1
	timeLeft := ctx.Err() == nil && c.opts.dialTimeout < c.opts.timeout && !errors.Is(err, os.ErrDeadlineExceeded)
	again := timeLeft && (rotated || r != nil && r.anyHealthy())
	switch {
	case !q.repeatable():
		return verdict{&Error{q.name, ErrUnavailable, cmp.Or(ctx.Err(), err)}, again}
	case ctx.Err() != nil:
		return verdict{err: ctx.Err()}
	}
	return verdict{&Error{q.name, ErrTimeout, err}, again}
}

// judgeReply tells refusals, after which the command was surely not run, from
// answers.
func judgeReply(q *request, text string) verdict {
	answer := serverError(text)
	switch answer.Code {
	case "CLUSTERDOWN", "NOQUORUM":
		return verdict{&Error{q.name, q.undone(ErrNoQuorum), answer}, true}
	case "LOADING", "TRYAGAIN", "MASTERDOWN", "READONLY":
		return verdict{&Error{q.name, q.undone(ErrUnavailable), answer}, true}
	case "UNKNOWNOUTCOME":
		if q.repeatable() {
			return verdict{&Error{q.name, q.lost(), answer}, true}
		}
		return verdict{err: &Error{q.name, ErrAmbiguous, answer}}
	}
	return verdict{err: answer}
}

// serverError reads an error reply. The transport takes "ERR " away, so it is put back where no code
// stands, which is a word of capitals.
func serverError(text string) *ServerError {
	code, _, _ := strings.Cut(text, " ")
	if strings.Trim(code, "ABCDEFGHIJKLMNOPQRSTUVWXYZ") != "" || code == "" {
		code, text = "ERR", "ERR "+text
	}
	return &ServerError{Code: code, Message: text}
}

func timedOut(err error) bool {
	var timeout net.Error
	return errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, context.DeadlineExceeded) ||
		errors.As(err, &timeout) && timeout.Timeout()
}
