package loadgen

import (
	"errors"
	"testing"
)

func TestDuplicateErrorsAreReportedOnce(t *testing.T) {
	err := joinDistinct([]error{nil, errors.New("closed"), ErrProtocol, errors.New("closed")})
	if want := "closed\n" + ErrProtocol.Error(); !errors.Is(err, ErrProtocol) || err.Error() != want {
		t.Errorf("got %q, want %q", err, want)
	}
	if err := joinDistinct([]error{nil, nil}); err != nil {
		t.Errorf("got %v, want nil", err)
	}
}
