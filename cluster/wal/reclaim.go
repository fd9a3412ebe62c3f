package wal

// Reclaim starts to free the space of deleted entries, including those in the last segment, which compaction
// otherwise keeps until it is full. It does nothing after Close.
func (w *WAL) Reclaim() error {
	defer w.tidy()
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.stopped() || w.Extended() || !wasteful(w.head()) {
		return nil
	}

	if err := w.rewrite(); err != nil {
		return err
	}
	_, err := w.rotateNow()
	return err
}
