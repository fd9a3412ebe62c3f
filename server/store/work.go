package store

// Work is what the keyspace has done since it was opened, in bytes. Tests use it to check the complexity
// of commands without measuring time.
type Work struct {
	Allocated int64 // growth of chunks and runs, including those that were freed since
	Visited   int64 // chunks that were looked up to be read, changed or copied, counted each time
}

// Work returns the sums of all stripes.
func (ks *Keyspace) Work() (w Work) {
	for i := range ks.stripes {
		s := &ks.stripes[i]
		s.mu.Lock()
		w.Allocated += s.work.Allocated
		w.Visited += s.work.Visited
		s.mu.Unlock()
	}
	return w
}
