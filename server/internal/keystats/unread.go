package keystats

import (
	"encoding/binary"
	"math/bits"
	"slices"
	"time"

	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/internal/membership"
	"github.com/cachedserver/cached/server/store"
)

const (
	sampledIDs    = 16 << 10 // of all prefixes in a database
	maxPrefixIDs  = 1024
	minPrefixIDs  = 64
	idLen         = 8
	unreadTimeout = 700 * time.Millisecond // shorter than censusWait, so that a hung node does not hide the census
)

// idSample is a uniform sample of one key in 1<<shift.
type idSample struct {
	ids   []store.KeyID
	shift int
}

func (t *table) sampleLimit() int {
	return min(max(sampledIDs/len(t.rows), minPrefixIDs), maxPrefixIDs)
}

func (s *idSample) excludes(id store.KeyID) bool {
	return bits.LeadingZeros64(uint64(id)*0x9E3779B97F4A7C15) < s.shift
}

func (s *idSample) add(id store.KeyID, limit int) {
	if s.excludes(id) {
		return
	}
	for s.ids = append(s.ids, id); len(s.ids) > limit; {
		s.thin(s.shift + 1)
	}
}

func (s *idSample) thin(shift int) {
	s.shift = shift
	s.ids = slices.DeleteFunc(s.ids, s.excludes)
}

func (s *idSample) merge(o *idSample, limit int) {
	if o.shift > s.shift {
		s.thin(o.shift)
	}
	for _, id := range o.ids {
		s.add(id, limit)
	}
}

// subtractPeerReads returns the rows of a scan, with the keys that other nodes have read subtracted
// from NeverRead. complete is false if some node did not reply.
func (r *Reporter) subtractPeerReads(ts tables) (list []activity.PrefixStats, complete bool) {
	list = ts.list()
	var request []byte
	for i := range list {
		for _, id := range ts[list[i].DB].rows[list[i].Prefix].unread.ids {
			request = binary.LittleEndian.AppendUint64(request, uint64(id))
		}
	}
	if len(request) == 0 {
		return list, true
	}
	read := make([]byte, len(request)/idLen)
	missing := r.askPeers(membership.CallKeysRead, request, unreadTimeout).collect(func(reply []byte) bool {
		for i := range min(len(reply), len(read)) {
			read[i] |= reply[i]
		}
		return len(reply) == len(read)
	})
	for i := range list {
		n, hits := len(ts[list[i].DB].rows[list[i].Prefix].unread.ids), int64(0)
		for _, b := range read[:n] {
			hits += int64(b & 1)
		}
		list[i].NeverRead -= list[i].NeverRead * hits / int64(max(n, 1))
		read = read[n:]
	}
	return list, len(missing) == 0
}

// answerReads replies to a list of key IDs with one byte for each, which is 1 if this node has read the key.
func (r *Reporter) answerReads(request []byte) []byte {
	read := make([]byte, len(request)/idLen)
	for i := range read {
		if r.o.Keyspace.WasRead(store.KeyID(binary.LittleEndian.Uint64(request[i*idLen:]))) {
			read[i] = 1
		}
	}
	return read
}
