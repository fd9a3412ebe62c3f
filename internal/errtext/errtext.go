// Package errtext builds errors that print as one readable line and still work with errors.Is and errors.As.
package errtext

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

type reworded struct {
	text string
	err  error
}

func (e *reworded) Error() string { return e.text }
func (e *reworded) Unwrap() error { return e.err }

// Reword returns an error that wraps err but prints only the formatted text.
func Reword(err error, format string, args ...any) error {
	return &reworded{fmt.Sprintf(format, args...), err}
}

// Classify returns an error that prints like err and matches both class and err.
func Classify(class, err error) error {
	return &reworded{err.Error(), errors.Join(class, err)}
}

// Join is like errors.Join, but prints on one line and omits repeated texts.
func Join(errs ...error) error {
	var texts []string
	for _, err := range errs {
		if err != nil && !slices.Contains(texts, err.Error()) {
			texts = append(texts, err.Error())
		}
	}
	if texts == nil {
		return nil
	}
	return &reworded{strings.Join(texts, "; "), errors.Join(errs...)}
}

// WaitingFor describes a wait for event that ended with a context's error.
func WaitingFor(event string, ctxErr error) error {
	if errors.Is(ctxErr, context.DeadlineExceeded) {
		return &reworded{"timed out waiting for " + event, ctxErr}
	}
	return &reworded{"interrupted while waiting for " + event, ctxErr}
}
