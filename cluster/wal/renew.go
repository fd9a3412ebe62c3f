package wal

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
)

// Renew rewrites what is not encrypted as new files are, once Options.Keys has changed. It
// returns when that is done; the log is used meanwhile.
func (w *WAL) Renew() error {
	done := make(chan error, 1)
	select {
	case w.renewals <- done:
		return <-done
	case <-w.stop:
		return errors.New("the WAL has been closed")
	}
}

// renew is the compactor's.
func (w *WAL) renew() error {
	if err := w.compact(); err != nil {
		return err
	}
	w.mu.Lock()
	left := !w.opts.Keys.Newest(w.segments[0].cipher)
	w.mu.Unlock()
	if left {
		return fmt.Errorf("cannot create a file in %s; check free space and permissions", w.opts.Dir)
	}
	for _, k := range w.Keys() {
		if err := w.Snapshots(k).renew(); err != nil {
			return fmt.Errorf("cannot rewrite a snapshot: %w", err)
		}
	}
	return nil
}

// renew rewrites the newest snapshot. If another one, or the replica's end, comes before, it
// finds its files gone.
func (s *Snapshots) renew() error {
	id, err := s.newest()
	if err != nil || id == "" {
		return err
	}
	err = s.rewrite(id)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return err
}

func (s *Snapshots) rewrite(id string) error {
	path := filepath.Join(s.dir, id+snapshotSuffix)
	f, err := s.fs.OpenFile(path, os.O_RDONLY)
	if err != nil {
		return err
	}
	defer f.Close() //nolint:errcheck // it was only read
	in, err := s.keys.NewReader(f, path)
	if err != nil || in.KeyID() == s.keys.Keys().ID() {
		return err
	}
	meta, err := readMeta(in, 0)
	if err != nil {
		return fmt.Errorf("%w: %s: %w", ErrCorrupt, path, err)
	}
	meta.Size = 0 // as Create has it
	k, err := s.create(*meta)
	if err != nil {
		return err
	}
	err = k.begin()
	if err == nil {
		_, err = io.Copy(k.w, in)
	}
	if err == nil {
		err = errors.Join(k.w.Flush(), k.sealed.Close(), k.file.Sync())
	}
	if err != nil {
		return errors.Join(err, k.Cancel())
	}
	return k.publish()
}
