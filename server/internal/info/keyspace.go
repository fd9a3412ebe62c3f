package info

import (
	"net/url"
	"strconv"
)

func (s *Snapshot) writeKeyspace(f *fields) {
	for i, db := range s.Keyspace.Databases {
		if db.Keys > 0 {
			f.format("db"+strconv.Itoa(i), "keys=%d,expires=%d,avg_ttl=%d", db.Keys, db.Expires, db.AvgTTL(s.KeyspaceTime))
		}
	}
}

// writePrefixes URL-escapes the names, because they may contain any byte.
func (s *Snapshot) writePrefixes(f *fields) {
	for i, u := range s.Prefixes {
		ratio := 0.0
		if n := u.Hits + u.Misses; n > 0 {
			ratio = float64(u.Hits) / float64(n)
		}
		f.format("prefix"+strconv.Itoa(i), "name=%s,keys=%d,bytes=%d,hits=%d,misses=%d,hit_ratio=%.4f,evicted=%d,quota=%d,refused=%d,policy=%s",
			url.QueryEscape(u.Name), u.Keys, u.Bytes, u.Hits, u.Misses, ratio, u.Evicted, u.Quota, u.Refused, u.Policy)
	}
}
