package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"time"
)

// A folder that was put back from a copy is older than what its node has promised since. All
// files of it agree, so only others can tell: they know of a later start of the node.

// outdatedPatience bounds how long a start waits for peers that do not answer.
const outdatedPatience = 500 * time.Millisecond

var errOutdated = errors.New("the data directory is an outdated copy, such as an old disk snapshot")

// outdated has this node come back as a new replica of everything, if its folder is such a
// copy. A cluster that was put back as a whole knows of nothing later.
func (n *Node) outdated() error {
	if n.me.Cluster == "" || n.me.PreviousIncarnation() == 0 || n.me.Dir() == "" || !n.knownLater() {
		return nil
	}
	if n.me.Promised { // else that is known already
		if err := n.me.DiscardMeta(n.log, errOutdated); err != nil {
			return err
		}
	}
	if n.saved != nil {
		if err := n.rejectSaved(errOutdated.Error()); err != nil {
			return err
		}
	}
	if !n.options.Durable || n.lineage == n.me.Incarnation {
		n.lineage = n.me.Incarnation
		return n.me.Save()
	}
	return n.startOver(errOutdated.Error(), false)
}

// knownLater asks all addresses that may be peers'.
func (n *Node) knownLater() bool {
	ctx, cancel := context.WithTimeout(context.Background(), outdatedPatience)
	defer cancel()
	addrs := append(n.book.addresses(), n.joinAddresses()...)
	answers := make(chan bool, len(addrs))
	for _, addr := range addrs {
		go func() {
			var h hello
			b, _, err := n.bus.CallAddr(ctx, addr, kindHello, nil)
			answers <- err == nil && json.Unmarshal(b, &h) == nil && h.Cluster == n.me.Cluster && h.Knows > n.me.PreviousIncarnation()
		}()
	}
	later := false
	for range addrs {
		later = <-answers || later
	}
	return later
}
