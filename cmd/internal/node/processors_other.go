//go:build !linux

package node

import "context"

// keepProcessors leaves the number of processors to Go.
func keepProcessors(func(int)) (end func(context.Context) error) {
	return func(context.Context) error { return nil }
}
