package store

// ProtectedShare returns the fraction of the dataset that no policy may evict. The view may hold
// locks, so stripes that others have locked are left out.
func (db *DB) ProtectedShare() float64 {
	ks := db.v.ks
	groups := []*prefixGroup{nil}
	if gs := ks.groups.now.Load(); gs != nil {
		groups = append(groups, gs.all...)
	}
	var protected, all int64
	for i := range ks.stripes {
		s := &ks.stripes[i]
		held := db.v.holds(s, i)
		if !held && !s.mu.TryLock() {
			continue
		}
		all += s.dataset
		for _, g := range groups {
			protected += s.protectedBytes(g)
		}
		if !held {
			s.mu.Unlock()
		}
	}
	return float64(protected) / float64(max(all, 1))
}
