package mirror

// Keys that move may be missing from the target whatever their marks say, for example during the first copy. A partition
// that may have received keys therefore sends all its keys again. To survive a failover, the need follows from the
// logged cursor, whose Peer includes the version of the colocation rules under which it was confirmed.

const rulesShift = 48

// peerOf returns the Peer of a cursor, given the target's incarnation and the version of the rules.
func peerOf(life, rules uint64) uint64 { return life ^ rules<<rulesShift }

// isPeer reports whether a Peer belongs to an incarnation, under these or earlier rules.
func isPeer(peer, life, rules uint64) bool {
	version := (peer ^ life) >> rulesShift
	return version <= rules && peer == peerOf(life, version)
}

// needsAll reports whether the target may lack any key of a partition.
func (m *Mirror) needsAll(pt *partition) bool {
	l := m.o.Keyspace.Layout().Durable()
	switch confirmed := (pt.next.Peer^pt.peer)>>rulesShift ^ pt.rules; {
	case pt.next.Time == 0:
		return true
	case l.Single(), !l.Has(pt.p): // no key moves within the cache
		return false
	case pt.p == l.Last():
		return confirmed != pt.rules
	default:
		return confirmed < pt.released
	}
}
