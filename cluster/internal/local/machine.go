package local

import (
	"context"
	"io"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/overload"
)

// Machine is what the partitions' groups replicate. Calls for one partition
// never overlap; calls for different ones do.
type Machine interface {
	// Apply runs one committed entry, which is valid during the call. One above RecycleLimit stays valid.
	Apply(p int, index, term uint64, entry []byte)
	// Snapshot marks the state after the last Apply; it is read while Apply goes on.
	Snapshot(p int) (Snapshot, error)
	// Restore replaces the state. An error leaves it broken: the replica is rebuilt.
	Restore(p int, r io.Reader) error
	// Drop forgets the partition: its replica has left this node.
	Drop(p int)
	// Lead tells that leadership was gained (and the term's first entry
	// applied) or lost.
	Lead(p int, term uint64, leads bool)
}

// Snapshot is a partition's state at one index.
type Snapshot interface {
	WriteTo(w io.Writer) (int64, error)
	Close()
}

// Splitter is the part of a node that depends on the number of partitions. Its Machine starts with layout.SplitCount
// partitions. Only CheckSplit may be called concurrently with another method.
type Splitter interface {
	// CheckSplit returns the reason why a split must wait, or nil. It is called again after Seal.
	CheckSplit() error
	// Pause suspends new commands until Resume, and waits for those in progress.
	Pause(ctx context.Context) error
	// Seal refuses the requests of other nodes until Resume or SetUnsplit, and waits for those in progress.
	Seal(ctx context.Context) error
	// Resume undoes Pause and Seal, whether or not they have succeeded.
	Resume()
	// SetUnsplit gives an empty Machine one partition, or splits that partition. No replica is open. After an error,
	// the layout has changed too, but the partitions must be dropped.
	SetUnsplit(unsplit bool) error
	// SetCache gives the Machine count cache partitions, which hold the databases of c. The node is sealed. If count
	// grows from 1, it splits that partition, whose replica is not open. Errors are as for SetUnsplit.
	SetCache(count int, c meta.Cache) error
}

// CPUWatcher reports whether the node is short of CPU. Its methods must not block.
type CPUWatcher interface {
	// Overload returns the source of a sustained overload, or overload.None.
	Overload() overload.Source
	// Shortage is like Overload, but also reports a lack of CPU that has only just begun.
	Shortage() overload.Source
}

// TrafficSource measures the traffic that leaders follow.
type TrafficSource interface {
	// TakeTraffic returns the counts since the previous call. The caller sets Seconds.
	TakeTraffic() *meta.Traffic
	// FollowsTraffic reports whether this node's configuration lets leaders follow the traffic.
	FollowsTraffic() bool
	// Streaming reports whether a change feed or a backup is open on this node.
	Streaming() bool
}
