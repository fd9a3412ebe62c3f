package persist

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/cachedserver/cached/server/rdb"
)

// Origin is the place in a master's history that a replica's snapshot stands for. With
// it a replica that was restarted goes on from there. It is noted in the file under
// Redis's names, so that either program reads the other's.
type Origin struct {
	ID     string // of the history; "": the snapshot is no replica's
	Offset int64
	DB     int // selected by the master's stream at the offset

	SourceMajor int64 // is saved so that Disk.SourceMajor survives a restart
}

const (
	auxReplID     = "repl-id"
	auxReplOffset = "repl-offset"
	auxReplDB     = "repl-stream-db"
	auxReplMajor  = "cached-master-major"
)

func (o Origin) write(w *rdb.Writer) {
	if o.ID == "" {
		return
	}
	w.AuxInt(auxReplDB, int64(o.DB))
	w.Aux(auxReplID, o.ID)
	w.AuxInt(auxReplOffset, o.Offset)
	w.AuxInt(auxReplMajor, o.SourceMajor)
}

// originOf is what a file notes; the zero Origin if it lacks a part. The database alone
// is good, too: a master that follows another sends it with its snapshot.
func originOf(r *rdb.Reader) Origin {
	db, err := strconv.Atoi(r.Aux(auxReplDB))
	if err != nil || db < 0 {
		return Origin{} // before version 5 Redis wrote -1 for "unknown"
	}
	offset, err := strconv.ParseInt(r.Aux(auxReplOffset), 10, 64)
	if err != nil || offset < 0 {
		return Origin{DB: db}
	}
	return Origin{ID: r.Aux(auxReplID), Offset: offset, DB: db}
}

// SourceMajor returns the major Redis version of the server whose snapshot was loaded last, or 0 if
// the snapshot names none. The commands that follow the snapshot have that version's semantics.
func (d *Disk) SourceMajor() int64 { return d.loading.sourceMajor.Load() }

func sourceMajorOf(r *rdb.Reader) int64 {
	major, _, _ := strings.Cut(cmp.Or(r.Aux(auxReplMajor), r.Aux("redis-ver")), ".")
	n, _ := strconv.ParseInt(major, 10, 64) // 0 if absent
	return n
}
