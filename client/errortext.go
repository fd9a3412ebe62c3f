package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
)

// errorPrefix starts an error's text. It appears once, even if this package's errors are nested.
const errorPrefix = "client: "

// text returns the message without errorPrefix.
func (e *Error) text() string {
	var outcome string
	reason := e.Cause
	if dial, ok := reason.(*dialError); ok {
		reason = dial.err
	}
	switch e.Outcome {
	case ErrUnavailable:
		outcome = "failed because the server is unavailable"
	case ErrNoQuorum:
		outcome = "failed because the partition has no quorum"
	case ErrTimeout:
		if reason == context.DeadlineExceeded {
			return e.Op + " timed out"
		}
		outcome = "timed out"
	case ErrAmbiguous:
		outcome = "may or may not have taken effect"
	case ErrConflict:
		outcome = "failed because of concurrent writes"
	case ErrClosed:
		outcome = "failed on a closed client"
	case ErrGap:
		outcome = "was interrupted, so messages may be missing"
	default:
		outcome = fmt.Sprintf("failed (%v)", e.Outcome)
	}
	cause := causeText(reason)
	if reason == io.EOF {
		cause = "the server closed the connection"
	}
	return e.Op + " " + outcome + ": " + cause
}

// detailedError has its own text, and wraps errors for errors.Is and errors.As.
type detailedError struct {
	text    string // without errorPrefix
	wrapped error
}

func (e *detailedError) Error() string { return errorPrefix + e.text }
func (e *detailedError) Unwrap() error { return e.wrapped }

// failuref returns an error that reads "client: message: cause". It wraps the cause and a sentinel,
// whose text it omits. Either may be nil.
func failuref(sentinel, cause error, format string, args ...any) error {
	text := fmt.Sprintf(format, args...)
	if cause != nil {
		text += ": " + causeText(cause)
	}
	if sentinel != nil && cause != nil {
		return &detailedError{text, errors.Join(sentinel, cause)}
	}
	return &detailedError{text, cmp.Or(sentinel, cause)}
}

// causeText returns the text of err for use at the end of another message.
func causeText(err error) string {
	switch e := err.(type) {
	case *Error:
		return e.text()
	case *detailedError:
		return e.text
	}
	if err == context.DeadlineExceeded {
		return "timed out"
	}
	return fmt.Sprint(err)
}
