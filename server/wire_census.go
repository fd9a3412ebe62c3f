package server

import "github.com/cachedserver/cached/server/activity"

// Classify answers NODE CENSUS.
func (r nodeReports) Classify(prefixes [][]byte) map[int][]activity.KeyClass {
	return r.srv.keyStats.Classify(prefixes)
}
