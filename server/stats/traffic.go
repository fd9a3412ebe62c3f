package stats

import "sync/atomic"

// Traffic counts the requests that clients have sent to this node with a database selected, and the error replies to them.
type Traffic struct{ Requests, Errors uint64 }

// CountRequest counts a request. An index out of range is ignored.
func (s *Shard) CountRequest(db int) {
	if uint(db) < uint(len(s.traffic)) {
		s.add(&s.traffic[db].Requests, 1)
	}
}

// CountError counts an error reply. An index out of range is ignored.
func (s *Shard) CountError(db int) {
	if uint(db) < uint(len(s.traffic)) {
		s.add(&s.traffic[db].Errors, 1)
	}
}

// Traffic returns the counters of each database since the last reset.
func (s *Stats) Traffic() []Traffic {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := s.sumTraffic()
	for db, base := range s.trafficBase {
		list[db] = Traffic{list[db].Requests - base.Requests, list[db].Errors - base.Errors}
	}
	return list
}

func (s *Stats) sumTraffic() []Traffic {
	list := make([]Traffic, len(s.shards[0].traffic))
	for _, sh := range s.shards {
		for db := range list {
			list[db].Requests += atomic.LoadUint64(&sh.traffic[db].Requests)
			list[db].Errors += atomic.LoadUint64(&sh.traffic[db].Errors)
		}
	}
	return list
}
