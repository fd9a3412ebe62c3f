package persist

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/internal/atomicfile"
	"github.com/cachedserver/cached/server/rdb"
)

// Head is what can be told of a snapshot without reading it through.
type Head struct {
	Program string // that wrote it, with its release, as "Redis 7.0.15"; "": cached did
	Cluster bool   // a cluster node wrote it
	Port    string // of the node that wrote it; "": unknown
	Size    int64
	Time    time.Time // when it was written
}

// HeadOf reads the beginning of a snapshot. The error is that of a start which would read it.
func HeadOf(path string, keys *atrest.Ring, version string) (h Head, err error) {
	f, err := os.Open(path)
	if err != nil {
		return h, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return h, err
	}
	h = Head{Program: "another program", Size: info.Size(), Time: info.ModTime()}
	in, err := keys.NewReader(f, path)
	if err != nil {
		return h, err
	}
	rd, err := rdb.NewReader(in, rdb.Limits{})
	if err == nil {
		_, err = rd.Next() // the notes stand before the first key
	}
	if err != nil && !errors.Is(err, io.EOF) {
		return h, err
	}
	h.Program, h.Port = program(rd, version), rd.Aux(auxPort)
	h.Cluster = rd.Aux(auxCluster) != "" || rd.Aux(auxPart) != ""
	return h, nil
}

// program names who wrote a file. The Redis whose release cached notes, version, writes a
// newer format than cached does.
func program(rd *rdb.Reader, version string) string {
	switch valkey, redis := rd.Aux("valkey-ver"), rd.Aux("redis-ver"); {
	case valkey != "":
		return "Valkey " + valkey
	case redis == version && rd.Version() == rdb.Version:
		return ""
	case redis != "":
		return "Redis " + redis
	}
	return "an old Redis"
}

// keepOriginal gives a snapshot that is about to be replaced a name for good, if cached did not
// write it: our files may hold what no Redis reads. A cluster node also keeps a standalone
// node's snapshot, which may be the only copy of its keys. It returns that name; "": there is
// nothing to keep.
func (s *Snapshot) keepOriginal() (name string, err error) {
	h, err := HeadOf(s.Path, s.Keys, s.Version)
	if errors.Is(err, fs.ErrNotExist) || err == nil && h.Program == "" && (h.Cluster || !s.Cluster) {
		return "", nil
	}
	if h.Time.IsZero() {
		return "", err // it is there, and cannot even be opened
	}
	infix := originals
	if h.Program == "" {
		infix = standaloneOriginals
	}
	name = s.Path + infix + h.Time.UTC().Format("20060102-150405")
	if err = os.Link(s.Path, name); errors.Is(err, fs.ErrExist) {
		return name, nil
	} else if err != nil { // not all file systems have links
		err = copyFile(s.Path, name)
	}
	if err != nil {
		return "", fmt.Errorf("cannot back up the previous snapshot: %w", err)
	}
	return name, nil
}

// originals stands between a snapshot's name and the time at which another program wrote it.
const originals = ".redis-"

// standaloneOriginals replaces originals for a snapshot that cached wrote in standalone mode.
const standaloneOriginals = ".standalone-"

// copyFile makes a copy that is whole or not there.
func copyFile(from, to string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := createTemp(to)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return atomicfile.Finish(out, to, err)
}
