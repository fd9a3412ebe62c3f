package join

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/cachedserver/cached/cluster/internal/wire"
)

// A folder that was put back from a copy is older than what its node has promised since. All
// files of it agree, so only others can tell: they know of a later start of the node.

// outdatedPatience bounds how long a start waits for peers that do not answer.
const outdatedPatience = 500 * time.Millisecond

var errOutdated = errors.New("the data directory is an outdated copy, such as an old disk snapshot")

// Outdated has this node come back as a new replica of everything, if its folder is such a
// copy. A cluster that was put back as a whole knows of nothing later.
func (j *Joiner) Outdated() error {
	if j.me.Cluster == "" || j.me.PreviousIncarnation() == 0 || j.me.Dir() == "" || !j.knownLater() {
		return nil
	}
	if j.me.Promised { // else that is known already
		if err := j.me.DiscardMeta(j.log, errOutdated); err != nil {
			return err
		}
	}
	return j.replicas.DiscardData(errOutdated.Error())
}

// knownLater asks all addresses that may be peers'.
func (j *Joiner) knownLater() bool {
	ctx, cancel := context.WithTimeout(context.Background(), outdatedPatience)
	defer cancel()
	addrs := append(j.peers.Book().Addresses(), j.peers.JoinAddresses()...)
	answers := make(chan bool, len(addrs))
	for _, addr := range addrs {
		go func() {
			var h hello
			b, _, err := j.proc.Bus().CallAddr(ctx, addr, wire.KindHello, nil)
			answers <- err == nil && json.Unmarshal(b, &h) == nil && h.Cluster == j.me.Cluster && h.Knows > j.me.PreviousIncarnation()
		}()
	}
	later := false
	for range addrs {
		later = <-answers || later
	}
	return later
}
