//go:build !linux

package delaynet

import (
	"errors"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// Network needs Linux's namespaces.
type Network struct{}

// Check returns an error on this system.
func Check() error { return errors.New("network namespaces need Linux") }

// New returns an error on this system.
func New(int, time.Duration) (*Network, error) { return nil, Check() }

// Place returns s unchanged.
func (*Network) Place(_ int, s peer.Spec) peer.Spec { return s }

// PlaceNode does nothing.
func (*Network) PlaceNode(*testcluster.Node) error { return nil }

// Close does nothing.
func (*Network) Close() error { return nil }
