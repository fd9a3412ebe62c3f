package bus

import (
	"context"
	"errors"
	"io"
	"testing"

	"github.com/cachedserver/cached/internal/errtext"
)

func TestRewordedErrorsKeepTheirCauses(t *testing.T) {
	for _, x := range []struct {
		err, cause error
		want       string
	}{
		{unknown("n2#1a.5", context.DeadlineExceeded), context.DeadlineExceeded, "no reply from n2: timed out"},
		{interrupted("n2", errTimeout), ErrUnknown, "no reply from n2: timed out"},
		{errorReply(ErrUnsent, "n2#1a.5", refusal([]byte("no such replica"))), ErrUnsent, "n2 replied: no such replica"},
		{unsent("n2", errtext.Reword(ErrRefused, "wrong name")), ErrUnsent, "handshake with n2 failed: wrong name"},
		{interrupted("n2#1a.5", io.EOF), ErrUnknown, "the request to n2 was interrupted: the peer closed the connection"},
		{new(Bus).explainNoAnswer(writeGreeting(io.Discard, make([]byte, 2100))), ErrHandshake, "the outgoing message is too long (2100 bytes; the limit is 2048)"},
		{unsent("10.0.0.2:16379", io.EOF), io.EOF, "cannot send a request to 10.0.0.2:16379: the peer closed the connection"},
		{errtext.Reword(ErrRefused, "%s", (&welcome{refusal: "name: wrong name"}).reason()), ErrRefused, "wrong name"},
		{errtext.Reword(ErrRefused, "%s", (&welcome{refusal: "not now: busy"}).reason()), ErrRefused, "not now: busy"},
	} {
		if x.err.Error() != x.want || !errors.Is(x.err, x.cause) {
			t.Errorf("got %q, want %q wrapping %q", x.err, x.want, x.cause)
		}
	}
}
