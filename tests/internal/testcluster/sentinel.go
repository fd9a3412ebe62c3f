package testcluster

import (
	"slices"
	"strconv"

	"github.com/cachedserver/cached/internal/test/port"
)

// EnableSentinel gives a node a free sentinel-port. It can be used as Options.Setup.
func EnableSentinel(n *Node) error {
	p, err := port.Free()
	n.Args = append(slices.Clip(n.Args), "--sentinel-port", strconv.Itoa(p))
	return err
}

// SentinelAddr returns the address that EnableSentinel chose.
func (n *Node) SentinelAddr() string {
	p, _ := strconv.Atoi(n.Args[slices.Index(n.Args, "--sentinel-port")+1])
	return n.Endpoint().addr(p)
}
