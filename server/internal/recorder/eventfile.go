package recorder

import (
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"sync"
	"time"

	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/internal/atomicfile"
	"github.com/cachedserver/cached/server/activity"
)

const saveEvery = 5 * time.Second

// eventFile keeps the timeline across restarts. It is not fsynced, because that would delay the fsyncs of the data.
type eventFile struct {
	path   func() string
	keys   *atrest.Ring
	logger *slog.Logger
	tried  time.Time // only saveIfDue uses it

	mu    sync.Mutex // held during a save; guards saved
	saved savedEvents
}

// savedEvents identifies the content of the file.
type savedEvents struct {
	path    string
	version uint64
	keys    *atrest.Keys
}

func (f *eventFile) enabled() bool { return f.path != nil && f.path() != "" }

func (f *eventFile) load(events *activity.Events) {
	if !f.enabled() {
		return
	}
	var reports []activity.Report
	text, err := f.keys.ReadFile(f.path())
	if err == nil {
		err = json.Unmarshal(text, &reports)
	}
	if err == nil {
		events.Merge(reports)
	} else if !errors.Is(err, fs.ErrNotExist) {
		f.logger.Warn("cannot read the saved events; starting a new timeline", "file", f.path(), "err", err)
	}
}

// saveIfDue saves in the background, because the disk may hang.
func (f *eventFile) saveIfDue(events *activity.Events, now time.Time) {
	if f.tried.IsZero() {
		f.tried = now
	}
	if now.Sub(f.tried).Abs() < saveEvery || !f.enabled() || !f.mu.TryLock() {
		return
	}
	f.tried = now
	go func() {
		defer f.mu.Unlock()
		f.save(events)
	}()
}

func (f *eventFile) close(events *activity.Events) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.enabled() {
		f.save(events)
	}
}

// save writes the file if the events, the path or the encryption keys have changed.
func (f *eventFile) save(events *activity.Events) {
	reports, version := events.Since(0)
	next := savedEvents{f.path(), version, f.keys.Keys()}
	if next == f.saved || next.path == "" {
		return
	}
	text, _ := json.Marshal(reports) // strings and numbers cannot fail
	err := atomicfile.Write(next.path, f.keys.Encrypt(text), atomicfile.Options{NoSync: true})
	if err != nil { // the failure of the data files on the same disk is reported
		f.logger.Debug("cannot save the events", "err", err)
		return
	}
	f.saved = next
}
