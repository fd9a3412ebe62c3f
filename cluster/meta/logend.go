package meta

// LogEnd is what a replica says that sees no leader: who votes by the newest
// configuration in its log, committed or not.
type LogEnd struct {
	Node       NodeID   `json:"node"`
	Generation uint64   `json:"generation"`
	Voters     []uint64 `json:"voters"` // generations
	Term       uint64   `json:"term"`   // of the last entry in its log
	Index      uint64   `json:"index"`  // of the last entry in its log

	// Resumed is set if the replica was loaded from a save and has not caught up since (FeatureRelease6).
	Resumed bool `json:"resumed,omitempty"`
	// Optional is set if the replica is Resumed and the user has not asked for saves (FeatureRelease12).
	Optional bool `json:"optional,omitempty"`
	// Outlived lists the generations that had ended for good when an Optional replica stopped.
	Outlived []uint64 `json:"outlived,omitempty"`
}

// VotesFor says whether w may vote for x, by Raft's rule.
func (w *LogEnd) VotesFor(x *LogEnd) bool {
	return x.Term > w.Term || (x.Term == w.Term && x.Index >= w.Index)
}
