package group

import "github.com/hashicorp/raft"

// When the fast path ends or begins, a follower is sent entries that it has. Raft compares them, and the one before
// them, with its log, and says no if that has dropped them. The leader then goes back, further and further, until
// it sends a snapshot. So such entries are left out before Raft sees the request.

// withoutKnown returns a copy of a request without the entries that this log has or had. It returns nil if the
// request can go to Raft as it is.
//
// Raft checks what is left as always. If nothing is left, it checks the term alone: the request ends among entries
// that are applied here, so they are committed, and every leader whose term Raft accepts has the same ones.
func (l *log) withoutKnown(args *raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	l.mu.RLock()
	applied := l.applied
	l.mu.RUnlock()
	if args.PrevLogEntry >= applied {
		return nil
	}
	rest := *args
	end := position{args.PrevLogEntry, args.PrevLogTerm}
	if n := len(args.Entries); n > 0 {
		end = position{args.Entries[n-1].Index, args.Entries[n-1].Term}
	}
	if end.index <= applied && l.had(end) {
		rest.PrevLogEntry, rest.PrevLogTerm, rest.Entries, rest.LeaderCommitIndex = 0, 0, nil, 0
		return &rest
	}
	for i := len(args.Entries) - 1; i >= 0; i-- {
		if e := args.Entries[i]; l.termAt(e.Index) == e.Term {
			rest.PrevLogEntry, rest.PrevLogTerm, rest.Entries = e.Index, e.Term, args.Entries[i+1:]
			return &rest
		}
	}
	return nil
}

// had reports whether an applied entry has that term here. Of one that was dropped it is only known that its term
// is not above the anchor's.
func (l *log) had(e position) bool {
	if term := l.termAt(e.index); term != 0 {
		return term == e.term
	}
	l.mu.RLock()
	defer l.mu.RUnlock()
	return e.index < l.anchor.index && e.term <= l.anchor.term
}
