package recorder

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/internal/argv"
)

// Caller is the client that caused an event. It is empty for a signal.
type Caller struct{ User, Addr string }

// Deletion describes a command that deleted keys in bulk.
type Deletion struct {
	Text   string
	Detail string // may contain user data
	Keys   int64  // 0 if the command does not count them
}

// NoteDeletion logs a bulk deletion and adds it to the timeline.
func (r *Recorder) NoteDeletion(by Caller, d Deletion) {
	e := report(activity.KindDeletion, "%s", d.Text)
	e.Problem, e.Count, e.Detail = true, 1, d.Detail
	fields := []any{"what", d.Text, "user", activity.Excerpt(by.User), "client", by.Addr}
	if d.Detail != "" {
		fields = append(fields, "detail", activity.Excerpt(d.Detail))
	}
	if d.Keys > 0 {
		e, fields = counted(e, uint64(d.Keys), "key"), append(fields, "keys", d.Keys)
	}
	level := slog.LevelInfo
	if !r.o.Logger.Enabled(context.Background(), level) { // "loglevel warning" must not hide it
		level = slog.LevelWarn
	}
	r.o.Logger.Log(context.Background(), level, "bulk deletion", fields...)
	r.note(by, e)
}

// NoteScanDeletion records a step of RM, given its call of SCAN.
func (r *Recorder) NoteScanDeletion(by Caller, scan [][]byte, db int, deleted int64) {
	if deleted == 0 {
		return
	}

	pattern, kind := "*", ""
	for i := 2; i+1 < len(scan); i += 2 {
		if argv.Is(scan[i], "MATCH") {
			pattern = string(scan[i+1])
		} else if argv.Is(scan[i], "TYPE") {
			kind = " of type " + string(scan[i+1])
		}
	}
	r.NoteDeletion(by, Deletion{
		Text: fmt.Sprintf("cached delete or RM deleted keys in database %d", db), Detail: "pattern " + pattern + kind, Keys: deleted,
	})
}

// NoteChange records an administrative action. Only detail may contain user data, and neither text a secret.
func (r *Recorder) NoteChange(by Caller, kind, text, detail string) {
	e := report(kind, "%s", text)
	e.Detail, e.Problem = detail, kind == activity.KindFailover
	r.note(by, e)
}

// note records an event that a client caused. It tells the other nodes immediately, in case this node is about to fail.
func (r *Recorder) note(by Caller, e activity.Report) {
	e.User, e.Client = by.User, by.Addr
	r.events.Record(time.Now(), e)
	r.shareEvents()
}
