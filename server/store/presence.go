package store

// Presence is what the store holds for a key.
type Presence uint8

// The results of DB.Presence.
const (
	Vacant    Presence = iota // no entry
	Live                      // an ordinary key that has not expired
	Transient                 // an expired key that is not deleted yet, or an entry of the read-through commands
)

// Presence looks up a key without counting or recording the access.
func (db *DB) Presence(key []byte) Presence {
	s, hash := db.v.stripeOf(key)
	switch handle, e := s.findEntry(s.dbs[db.n], hash, key); {
	case handle == 0:
		return Vacant
	case e.leased() || s.isAbsent(handle, e, db.v.instant):
		return Transient
	}
	return Live
}
