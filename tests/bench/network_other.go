//go:build !linux

package main

import (
	"errors"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// network needs Linux's namespaces.
type network struct{}

func checkNamespaces() error { return errors.New("network namespaces need Linux") }

func newNetwork(time.Duration) (*network, error) { return nil, checkNamespaces() }

func (*network) place(_ int, s peer.Spec) peer.Spec { return s }

func (*network) placeNode(*testcluster.Node) error { return nil }

func (*network) close() error { return nil }
