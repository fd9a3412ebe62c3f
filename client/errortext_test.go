package client

import (
	"context"
	"errors"
	"io"
	"testing"
)

func TestNestedErrorsHaveOnePrefixAndKeepTheirCauses(t *testing.T) {
	for _, x := range []struct {
		cause, root error
		want        string
	}{
		{&Error{"GET", ErrTimeout, context.DeadlineExceeded}, ErrTimeout, "client: outer: GET timed out"},
		{&Error{"SET", ErrAmbiguous, io.EOF}, io.EOF, "client: outer: SET may or may not have taken effect: the server closed the connection"},
		{failuref(nil, context.DeadlineExceeded, "inner"), context.DeadlineExceeded, "client: outer: inner: timed out"},
		{nil, ErrLoader, "client: outer"},
	} {
		err := failuref(ErrLoader, x.cause, "outer")
		if err.Error() != x.want || !errors.Is(err, ErrLoader) || !errors.Is(err, x.root) {
			t.Errorf("got %q, want %q wrapping ErrLoader and %q", err, x.want, x.root)
		}
	}
}
