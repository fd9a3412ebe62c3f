package store

import "github.com/cachedserver/cached/server/reserve"

// A compressed value becomes hot when two of its reads are sampled between two aging passes, and CompressStep
// then expands it. A hot value without a sampled read between two aging passes is compressed again.
const (
	readSampleBits = 3    // one read in eight is sampled
	agingInterval  = 5000 // ms
	hotShare       = 16   // hot values take at most a sixteenth of the bytes that compression saves
	hotQueueLen    = 1024 // of all stripes together
	minHotQueueLen = 16
)

// hotValues tracks the frequently read values of a stripe.
type hotValues struct {
	readSampler uint32 // a linear congruential generator, which every read advances
	hotBytes    int64
	hotQueue    []entryRef // values to expand
}

func (s *stripe) sampleRead(handle uint32, e entry) {
	if s.readSampler = s.readSampler*1664525 + 1013904223; s.readSampler>>(32-readSampleBits) != 0 {
		return
	}
	if e.state() != isCompressed|wasRead {
		e.setState(e.state() | wasRead)
	} else if s.mayExpand(e) && len(s.hotQueue) < max(hotQueueLen/s.ks.o.Stripes, minHotQueueLen) {
		s.hotQueue = append(s.hotQueue, s.refer(handle, e))
		e.setState(isCompressed)
	}
}

func (s *stripe) mayExpand(e entry) bool {
	return s.hotBytes+int64(plainLen(s.value(e))) <= s.saved/hotShare
}

// hasRoomForHot reports whether hot values may take memory. They never take the memory that a
// node without evictable keys needs for writes.
func (s *stripe) hasRoomForHot() bool {
	if s.policy != nil && !s.scheme.volatile {
		return s.ks.Over() <= stepBytes
	}
	return s.ks.Over() < -reserve.RoomForHot.Of(s.ks.MaxMemory())
}

// expandHot expands some queued values, and returns their size.
func (w *sweeper) expandHot(s *stripe) (bytes int) {
	for n := 0; len(s.hotQueue) > 0 && n < stepEntries && bytes < stepBytes; n++ {
		ref := s.hotQueue[len(s.hotQueue)-1]
		s.hotQueue = s.hotQueue[:len(s.hotQueue)-1]
		if e := s.resolve(ref); e != nil && e.compressed() && s.mayExpand(e) && s.hasRoomForHot() {
			stored := s.value(e)
			w.plain = decompress(w.plain, stored, e.leased(), s.dictionaries.of(stored).dictionary)
			s.storeAs(ref.handle, isHot|wasRead, w.plain, nil)
			bytes += len(w.plain)
		}
	}
	return bytes
}
