//go:build !linux

package network

import (
	"errors"

	"github.com/cachedserver/cached/internal/handshake"
)

// loop exists on Linux only; elsewhere every connection has a goroutine.
type loop struct{ traffic traffic }

type slot struct{}

func (s *Server) startLoops(int) error { return nil }

func (s *Server) listenLoops(*endpoint, Endpoint, address) (listener, error) {
	return nil, errors.ErrUnsupported
}

func (s *Server) moveToLoop(*Conn, *handshake.Conn) bool { return false }

func (l *loop) do(func())         {}
func (l *loop) afterStall(func()) {}
func (l *loop) sweep()            {}
func (l *loop) drain()            {}
func (l *loop) end()              {}

func hasInput(int32) bool { return false }

// arrived is unknown without loops. A parked stream reads ahead instead.
func (*Conn) arrived() int64 { return 0 }
