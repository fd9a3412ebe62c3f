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
func (j *joiner) outdated() error {
	if j.me.Cluster == "" || j.me.PreviousIncarnation() == 0 || j.me.Dir() == "" || !j.knownLater() {
		return nil
	}
	if j.me.Promised { // else that is known already
		if err := j.me.DiscardMeta(j.log, errOutdated); err != nil {
			return err
		}
	}
	return j.replicas.discardData(errOutdated.Error())
}

// discardData moves the saved replicas and the WAL aside, and begins a new lineage. Call it before openWAL.
func (h *replicaHost) discardData(why string) error {
	if h.saved != nil {
		if err := h.rejectSaved(why); err != nil {
			return err
		}
	}
	if !h.options.Durable || h.proc.Lineage() == h.me.Incarnation {
		h.proc.SetLineage(h.me.Incarnation)
		return h.me.Save()
	}
	return h.startOver(why, false)
}

// knownLater asks all addresses that may be peers'.
func (j *joiner) knownLater() bool {
	ctx, cancel := context.WithTimeout(context.Background(), outdatedPatience)
	defer cancel()
	addrs := append(j.peers.Book().addresses(), j.peers.joinAddresses()...)
	answers := make(chan bool, len(addrs))
	for _, addr := range addrs {
		go func() {
			var h hello
			b, _, err := j.proc.Bus().CallAddr(ctx, addr, kindHello, nil)
			answers <- err == nil && json.Unmarshal(b, &h) == nil && h.Cluster == j.me.Cluster && h.Knows > j.me.PreviousIncarnation()
		}()
	}
	later := false
	for range addrs {
		later = <-answers || later
	}
	return later
}
