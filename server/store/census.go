package store

// KeyID locates a key on every replica by database, stripe and hash fragment. Two keys rarely share an ID.
type KeyID uint64

// DB returns the key's database.
func (id KeyID) DB() int { return int(id >> 48) }

func (id KeyID) stripe() int { return int(uint16(id >> 32)) }

// KeyInfo describes a key in a census.
type KeyInfo struct {
	Name   []byte // valid only during the visit
	ID     KeyID
	Kind   Kind
	Bytes  int64 // see Value.Size
	HasTTL bool
	Read   bool // on this replica

	Protected bool // no policy may evict it
	Integer   bool // it is a string that holds an integer
	IsRecord  bool // its policy treats it as a tag set or counter; see entry.isRecord

	// Rule is the prefix whose PrefixUse counts the key, if HasRule is set.
	Rule    string
	HasRule bool

	s      *stripe
	handle uint32
}

// Length returns the number of elements of a collection, the bytes of a string, or -1 for other kinds.
// It may be called only during the visit.
func (k *KeyInfo) Length() int64 { return k.s.length(k.handle) }

// Census visits the live keys of a partition in all databases without marking an access. It holds a lock for one
// index segment at a time, which has about 160 keys. Between segments it calls proceed, and stops if that returns false.
func (ks *Keyspace) Census(p int, now int64, visit func(*KeyInfo), proceed func() bool) {
	c := census{at: instant{now: now, cutoff: ExpiryCutoff(ks.Version(), now)}, visit: visit}
	part := ks.of(p)
	for i := range part {
		for c.db, c.from = 0, 0; c.step(&part[i]); {
			if !proceed() {
				return
			}
		}
	}
}

// census is the position of a Census in a stripe.
type census struct {
	at    instant
	db    int
	from  uint64
	key   KeyInfo
	visit func(*KeyInfo)
	batch []censusEntry
}

type censusEntry struct {
	frag, handle uint32
	entry        entry
}

// step visits the next segment. It returns false at the end of the stripe.
func (c *census) step(s *stripe) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c.from == 1<<32 || s.dbs[c.db] == nil {
		if c.db, c.from = c.db+1, 0; c.db == s.ks.o.Databases {
			return false
		}
	}
	c.batch = c.batch[:0]
	c.from = s.dbs[c.db].next(c.from, func(frag, handle uint32) bool {
		c.batch = append(c.batch, censusEntry{frag: frag, handle: handle})
		return true
	})
	for i := range c.batch { // in a loop of its own, so that the cache misses overlap
		c.batch[i].entry = s.heap.Bytes(c.batch[i].handle)
	}
	for _, found := range c.batch {
		e := found.entry
		if s.isAbsent(found.handle, e, c.at) {
			continue
		}
		c.key = KeyInfo{
			Name: s.key(e), ID: KeyID(c.db)<<48 | KeyID(s.number)<<32 | KeyID(found.frag), Kind: e.kind(),
			Bytes: s.charge(e), HasTTL: e[0]&hasTTL != 0, Read: e[4]&everRead != 0, s: s, handle: found.handle,
		}
		if rule := s.prefixes.prefixFor(c.db, c.key.Name); rule != nil {
			c.key.Rule, c.key.HasRule = rule.Name, true
		}

		sc := s.schemeFor(c.db, c.key.Name)
		c.key.Protected, c.key.IsRecord = !sc.covers(e), sc.records && e.isRecord()
		c.key.Integer = e[0]&formBits == intString
		c.visit(&c.key)
	}
	return true
}

// WasRead reports whether this replica has the key and has read its value. The ID may come from another node.
func (ks *Keyspace) WasRead(id KeyID) (read bool) {
	if id.stripe() >= len(ks.stripes) || id.DB() >= ks.o.Databases {
		return false
	}
	s := &ks.stripes[id.stripe()]
	s.mu.Lock()
	defer s.mu.Unlock()
	if ix := s.dbs[id.DB()]; ix != nil {
		ix.next(uint64(uint32(id)), func(frag, handle uint32) bool {
			read = frag == uint32(id) && s.heap.Bytes(handle)[4]&everRead != 0
			return false
		})
	}
	return read
}
