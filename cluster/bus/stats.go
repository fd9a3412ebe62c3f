package bus

import "sync/atomic"

// Stats are counters of a bus since it was opened.
type Stats struct {
	FramesIn, FramesOut   uint64
	BytesIn, BytesOut     uint64
	Writes                uint64 // system calls that sent frames; FramesOut/Writes is the batching
	Connections           int64  // open now, both directions
	Lost                  int64  // peers that cannot be reached directly now
	Relayed               uint64 // messages of others that were passed on
	Queued                int64  // bytes that wait to be written, all peers
	Calls                 int64  // requests (calls and Raft's) that wait for an answer
	Refused               uint64 // connections refused: other cluster, version, sender, or random bytes
	Malformed             uint64 // frames or packets that could not be read
	Strangers             uint64 // messages dropped: sender has no right to them
	Misaddressed          uint64 // Raft messages dropped: for a replica or epoch that is not here
	Overflow              uint64 // Raft messages dropped: the replica does not keep up
	PacketsIn, PacketsOut uint64
	StreamBytesOut        uint64
	StreamBytesIn         uint64
}

type counters struct {
	framesIn, framesOut, bytesIn, bytesOut, writes atomic.Uint64
	connections, queued, calls, lost               atomic.Int64
	relayed                                        atomic.Uint64
	refused, malformed, strangers, misaddressed    atomic.Uint64
	overflow, packetsIn, packetsOut                atomic.Uint64
	streamBytesOut, streamBytesIn                  atomic.Uint64
}

func (c *counters) read() Stats {
	return Stats{
		FramesIn: c.framesIn.Load(), FramesOut: c.framesOut.Load(),
		BytesIn: c.bytesIn.Load(), BytesOut: c.bytesOut.Load(), Writes: c.writes.Load(),
		Lost: c.lost.Load(), Relayed: c.relayed.Load(),
		Connections: c.connections.Load(), Queued: c.queued.Load(), Calls: c.calls.Load(),
		Refused: c.refused.Load(), Malformed: c.malformed.Load(), Strangers: c.strangers.Load(),
		Misaddressed: c.misaddressed.Load(), Overflow: c.overflow.Load(),
		PacketsIn: c.packetsIn.Load(), PacketsOut: c.packetsOut.Load(),
		StreamBytesOut: c.streamBytesOut.Load(), StreamBytesIn: c.streamBytesIn.Load(),
	}
}
