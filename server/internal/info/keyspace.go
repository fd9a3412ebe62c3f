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

// writeDatabases avoids the field names of the Keyspace section, because clients read all sections into one map.
func (s *Snapshot) writeDatabases(f *fields) {
	for _, d := range s.Databases {
		f.format("database"+strconv.Itoa(d.DB), "bytes=%d,quota=%d,hits=%d,misses=%d,evicted=%d,refused=%d,requests=%d,errors=%d",
			d.Bytes, d.Quota, d.Hits, d.Misses, d.Evicted, d.Refused, d.Requests, d.Errors)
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
