package join

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"time"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/datadir"
	"github.com/cachedserver/cached/cluster/internal/local"
	"github.com/cachedserver/cached/cluster/internal/peers"
	"github.com/cachedserver/cached/cluster/internal/wire"
	"github.com/cachedserver/cached/cluster/meta"
)

// How many partitions a cluster can have is fixed at its birth, and a node's machine is made
// for so many. So a node asks before it makes one: its dir, and then the cluster that
// it is to join. One that was made for another number is not admitted.

// PartitionsOf tells how many partitions the cluster has that a node with these options
// belongs to or will join. False: nobody could tell, and what the options say holds if
// they begin a cluster.
func PartitionsOf(o local.Options) (n int, known bool) {
	o = local.WithDefaults(o)
	if o.Dir != "" {
		if me := datadir.PeekIdentity(o.Dir); me != nil && me.Cluster != "" && me.Partitions > 0 {
			return me.Partitions, true
		}
	}
	if len(o.Join) == 0 {
		return 0, false
	}
	b, err := o.OpenBus(bus.Options{
		Self: "asks-" + local.RandomHex(5), Incarnation: uint64(time.Now().UnixMilli()) << 12, ClusterName: o.Name,
		Listen: net.JoinHostPort(o.Bind[0], "0"), TLS: o.TLS, Secrets: o.Secrets, Passwords: o.Passwords, Log: o.Logger,
	})
	if err != nil {
		return 0, false
	}
	defer b.Close() //nolint:errcheck // it has said what it had to
	ctx, cancel := context.WithTimeout(context.Background(), wire.JoinTimeout)
	defer cancel()
	addrs, _ := peers.LookUp(ctx, net.DefaultResolver, o.Join, o.JoinPort) // who joins tells of faults
	return askPartitions(ctx, b, addrs)
}

// askPartitions asks all of some addresses at once.
func askPartitions(ctx context.Context, b *bus.Bus, addrs []string) (n int, known bool) {
	answers := make(chan int, len(addrs))
	for _, addr := range addrs {
		go func() {
			var h hello
			if body, _, err := b.CallAddr(ctx, addr, wire.KindHello, nil); err == nil && json.Unmarshal(body, &h) == nil && h.Cluster != "" {
				answers <- h.Partitions
				return
			}
			answers <- 0
		}()
	}
	for range addrs {
		if n := <-answers; n > 0 {
			return n, true
		}
	}
	return 0, false
}

// fits tells whether a node that was made for so many partitions can be one of the
// cluster; 0: it did not say.
func (j *Joiner) fits(id meta.NodeID, partitions int) error {
	if have := j.metadata.Meta().MaxPartitions(); partitions != 0 && have != partitions {
		return fmt.Errorf("node %s was started with %d partitions, but the cluster has %d; %w", id, partitions, have, wire.ErrOtherShape)
	}
	return nil
}
