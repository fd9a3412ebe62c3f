package client

import (
	"context"
	"strconv"
	"strings"
	"sync"
	"time"
)

// sessionSweep deletes revoked sessions for the sake of releases up to 0.6.0. Their readers accept a
// revoked session once its user's stamp is lost, and their sessions lack needsStamp. No index lists
// these sessions, so only a scan finds them. One scan runs at a time, for all users that are waiting.
type sessionSweep struct {
	c    *Client
	name string

	scanning sync.Mutex // held during a scan

	mu   sync.Mutex
	next *sweepBatch // guarded by mu; nil if no user waits for a scan
}

// sweepBatch is the work of one scan.
type sweepBatch struct {
	stamps map[string]int64 // by the user's tag
	done   chan struct{}
}

// sweepWait is how long EndAll waits for a scan.
const sweepWait = 250 * time.Millisecond

// deleteRevoked deletes KEYS[1] if it is a session that began no later than the stamp in ARGV[1].
var deleteRevoked = newScript(`
local begun = tonumber(string.match(redis.call('GET', KEYS[1]) or '', '^(%d+):'))
if begun and begun <= tonumber(ARGV[1]) then return redis.call('DEL', KEYS[1]) end
return 0`)

// remove schedules the deletion of a user's sessions up to stamp, and waits briefly for it.
func (w *sessionSweep) remove(ctx context.Context, tag string, stamp int64) {
	w.mu.Lock()
	if w.next == nil {
		w.next = &sweepBatch{stamps: map[string]int64{}, done: make(chan struct{})}
		w.c.work(w.run)
	}
	batch := w.next
	batch.stamps[tag] = max(batch.stamps[tag], stamp)
	w.mu.Unlock()

	wait := sweepWait
	if deadline, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(deadline)/2)
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	select {
	case <-batch.done:
	case <-ctx.Done():
	}
}

// run scans for the next batch, and retries until it succeeds or cannot succeed.
func (w *sessionSweep) run() {
	w.scanning.Lock()
	defer w.scanning.Unlock()
	w.mu.Lock()
	batch := w.next
	w.next = nil
	w.mu.Unlock()
	defer close(batch.done)
	for {
		err := w.scan(w.c.life, batch.stamps)
		if err == nil {
			return
		}
		if permanent(err) || !sleep(w.c.life, time.Second) {
			w.c.opts.logger.Warn("client: revoked sessions were not deleted; eviction can restore them if release 0.6.0 has used this store", "sessions", w.name, "err", causeText(err))
			return
		}
	}
}

var globEscaper = strings.NewReplacer(`\`, `\\`, `*`, `\*`, `?`, `\?`, `[`, `\[`)

func (w *sessionSweep) scan(ctx context.Context, stamps map[string]int64) error {
	prefix, tagLen := w.name+":{", 0
	for tag := range stamps {
		if tagLen = len(tag); len(stamps) == 1 { // all tags have the same length
			prefix = tag
		}
	}
	for key, err := range w.c.Scan(ReadingFrom(ctx, Leader), globEscaper.Replace(prefix)+"*") {
		if err != nil {
			return err
		}
		if stamp, ok := stamps[key[:min(tagLen, len(key))]]; ok {
			if err := deleteRevoked.run(ctx, w.c, []string{key}, []string{strconv.FormatInt(stamp, 10)}, repeat); err != nil {
				return err
			}
		}
	}
	return nil
}
