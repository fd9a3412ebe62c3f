package writerules

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cachedserver/cached/protocol"
)

// observer learns about the changes of trials in all the ways that a client can.
type observer struct {
	*conn
	watchers map[string]*conn // by key
	cursor   string           // of INVALIDATIONS

	interrupted bool // a leader changed or was unreachable, which may drop keyspace events

	// These are indexed by key. The empty key stands for a flush, a tag or a gap.
	events               map[string][]string
	tracked, invalidated map[string]bool
}

// markers returns a key in each partition. Notifications of a partition are ordered, so those of
// the markers show that all earlier ones have arrived.
func (d *deployment) markers() (keys []string) {
	for _, tag := range d.tags {
		keys = append(keys, "marker:"+tag)
	}
	return keys
}

func (d *deployment) createMarkers(db int) {
	for _, key := range d.markers() {
		d.admin().in(db).must("SET", key, "1")
	}
}

// observe begins to observe the keys of trials from a random node.
func (d *deployment) observe(trials []*trial) *observer {
	if d.leadersChanged() {
		d.t.Log("leaders have changed")
		d.settle()
	}
	node, db := d.rand.IntN(d.Size()), trials[0].db
	o := &observer{conn: d.conn(node, "observer").in(db), watchers: map[string]*conn{},
		events: map[string][]string{}, tracked: map[string]bool{}, invalidated: map[string]bool{}}
	o.send(call{"PSUBSCRIBE", "__keyspace@*"})
	o.must("CLIENT", "TRACKING", "ON")
	o.cursor = text(o.must("INVALIDATIONS").Elems[0])
	d.catchUp(o) // discards the notifications of the setup
	clear(o.events)
	clear(o.tracked)
	clear(o.invalidated)
	var reads []call
	for _, tr := range trials {
		for _, key := range tr.names {
			w := d.conn(node, "watcher"+strconv.Itoa(len(o.watchers))).in(db)
			w.send(call{"WATCH", key})
			o.watchers[key], reads = w, append(reads, call{"TYPE", key})
		}
	}
	replies := o.pipeline(reads...)
	for _, w := range o.watchers {
		replies = append(replies, w.receive(1)...)
	}
	if err := errorsIn(replies...); err != "" {
		d.t.Fatal(err)
	}
	return o
}

// catchUp collects the notifications of all completed writes. It needs no free memory.
func (d *deployment) catchUp(o *observer) {
	markers := d.markers()
	var writes []call
	for _, key := range markers {
		writes = append(writes, call{"EXPIRE", key, "100000"})
	}
	var written time.Time
	await(d.t, "the notifications of the markers", func() bool {
		if written.IsZero() || o.interrupted && time.Since(written) > time.Second {
			o.must(append(call{"EXISTS"}, markers...)...)
			d.admin().in(o.db).pipeline(writes...)
			written = time.Now()
		}
		o.poll()
		o.interrupted = o.interrupted || d.leadersChanged()
		return !slices.ContainsFunc(markers, func(key string) bool {
			return !slices.Contains(o.events[key], "expire") || !o.tracked[key] && !o.tracked[""] || !o.invalidated[key]
		})
	})
}

func (o *observer) poll() {
	r := o.must("INVALIDATIONS", o.cursor, "COUNT", "1000").Elems
	o.cursor = text(r[0])
	if gap := r[1].Int != 0; gap {
		o.invalidated[""], o.interrupted = true, true
	}
	for change := range slices.Chunk(r[2].Elems, 2) {
		if text(change[0]) == "key" {
			o.invalidated[text(change[1])] = true
		} else {
			o.invalidated[""] = true
		}
	}
	for _, push := range o.pushes {
		switch e := push.Elems; text(e[0]) {
		case "pmessage":
			_, key, _ := strings.Cut(text(e[2]), ":")
			o.events[key] = append(o.events[key], text(e[3]))
		case "invalidate":
			o.tracked[""] = o.tracked[""] || e[1].Kind == protocol.NullKind
			for _, key := range e[1].Elems {
				o.tracked[text(key)] = true
			}
		}
	}
	o.pushes = nil
}

// finish ends the observation, and reports by key whether WATCH has aborted a transaction.
func (o *observer) finish() (aborted map[string]bool) {
	o.send(call{"PUNSUBSCRIBE"})
	o.must("CLIENT", "TRACKING", "OFF")
	o.pushes, aborted = nil, map[string]bool{}
	for _, w := range o.watchers {
		w.send(call{"MULTI"}, call{"EXEC"})
	}
	for key, w := range o.watchers {
		aborted[key] = w.receive(2)[1].Kind == protocol.NullKind
	}
	return aborted
}
