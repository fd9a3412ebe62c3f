//go:build !linux

package node

import (
	"context"
	"log/slog"
)

// keepTrim does nothing where the system has no such call.
func keepTrim(_ *slog.Logger, _, _ <-chan struct{}) (stop func(context.Context) error) {
	return func(context.Context) error { return nil }
}
