package errtext

import (
	"context"
	"errors"
	"testing"
)

func TestErrorsPrintOneLineAndKeepTheirCauses(t *testing.T) {
	a, b, repeated := errors.New("a"), errors.New("b"), errors.New("a")
	for _, tc := range []struct {
		err    error
		text   string
		causes []error
	}{
		{Reword(a, "node %d", 2), "node 2", []error{a}},
		{Classify(a, b), "b", []error{a, b}},
		{Join(a, nil, b, repeated), "a; b", []error{a, b, repeated}},
		{WaitingFor("a job", context.DeadlineExceeded), "timed out waiting for a job", []error{context.DeadlineExceeded}},
		{WaitingFor("a job", context.Canceled), "interrupted while waiting for a job", []error{context.Canceled}},
	} {
		if tc.err.Error() != tc.text {
			t.Errorf("got %q, want %q", tc.err, tc.text)
		}
		for _, cause := range tc.causes {
			if !errors.Is(tc.err, cause) {
				t.Errorf("%q does not match %q", tc.err, cause)
			}
		}
	}
}

func TestJoinOfNilErrorsIsNil(t *testing.T) {
	if err := Join(nil, nil); err != nil {
		t.Errorf("got %q, want nil", err)
	}
}
