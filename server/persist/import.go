package persist

import (
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/cachedserver/cached/server/rdb"
)

// importAOF brings in an append-only file that Redis wrote, and goes on in one of our own.
// Redis's files stay as they are. False: there is none of Redis's.
func (d *Disk) importAOF() (found bool, err error) {
	files, err := RedisAOF(d.aofOptions(), d.o.Config.String("dir"))
	if err != nil || len(files) == 0 {
		return false, err
	}
	began := time.Now()
	d.o.Logger.Warn("converting an append-only file written by Redis; the original files are kept", "files", files)
	if err := d.importParts(files); err != nil {
		return true, err
	}
	f, err := BeginAOF(d.aofOptions())
	if err == nil {
		err = f.Adopt()
	}
	if err != nil {
		return true, err
	}
	d.put(f)
	if err := d.rewriteNow(); err != nil {
		return true, err
	}
	d.o.Logger.Info("converted the Redis append-only file", "keys", d.ks.Memory().Keys, "took", time.Since(began).Round(time.Millisecond).String())
	return true, nil
}

// importParts replays the files of a Redis append-only log in order.
func (d *Disk) importParts(files []string) error {
	for i, path := range files {
		if err := d.importPart(path, i == len(files)-1); err != nil {
			return inFile(path, err)
		}
	}
	return nil
}

// importPart reads one file: a snapshot, commands, or commands behind a snapshot.
func (d *Disk) importPart(path string, last bool) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	at, err := d.importPreamble(f)
	if err != nil {
		return err
	}
	if _, err := f.Seek(at, io.SeekStart); err != nil {
		return err
	}
	whole, err := d.o.Master.Replay(untilDone{d.loading.ctx, f})
	lost := info.Size() - at - whole
	switch {
	case err != nil:
		return fmt.Errorf("at byte %d, %w", at+whole, err)
	case lost == 0:
		return nil
	case !last:
		return fmt.Errorf("the command at byte %d is incomplete (the file has %d bytes). Replace the file with an intact copy", at+whole, info.Size())
	case !d.o.Config.Bool("aof-load-truncated"):
		return fmt.Errorf("it ends with an incomplete command at byte %d of %d. To discard that command, set aof-load-truncated yes", at+whole, info.Size())
	}
	d.o.Logger.Warn("skipped an incomplete command at the end of the Redis append-only file; earlier commands are intact", "file", path, "at", at+whole, "lost_bytes", lost)
	return nil
}

// importPreamble reads the snapshot that a file begins with, and returns where it
// ends; 0: there is none.
func (d *Disk) importPreamble(f *os.File) (end int64, err error) {
	var magic [5]byte
	if _, err := io.ReadFull(f, magic[:]); err != nil || !rdb.Begins(magic[:]) {
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			err = nil
		}
		return 0, err
	}
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return 0, err
	}
	r := d.reading()
	r.Now, r.Room = 0, nil
	r.Limits = rdb.Limits{}
	if err = r.From(d.loading.ctx, f); err == nil {
		d.warnLeftOut(r, f.Name())
	}
	return r.Progress.Done.Load(), err
}
