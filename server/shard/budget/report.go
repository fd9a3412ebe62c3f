package budget

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"

	"github.com/cachedserver/cached/protocol/pack"
)

// Unranked is the coldness that a leader reports while memory is plentiful. It outranks
// every real value, so other leaders wait for the real one before they evict.
const Unranked = math.MaxUint64

// Usage is the memory that one store.Group takes in a partition.
type Usage struct {
	Prefix    string
	Stored    int64
	Pending   int64  // admitted writes minus chosen victims that are not applied yet
	Evictable int64  // the part of Stored that the policy may evict
	Coldness  uint64 // of the next victim; 0: the partition cannot evict now
}

// Size returns the bytes that the group takes once everything pending is applied.
func (u Usage) Size() int64 { return u.Stored + u.Pending }

// Partition is the usage of one partition.
type Partition struct {
	ID     int
	Groups []Usage
}

func (p Partition) equal(o Partition) bool { return p.ID == o.ID && slices.Equal(p.Groups, o.Groups) }

// Write is the memory that a batch of commands may need.
type Write struct {
	Partition int
	Bytes     int64
	Prefixes  []PrefixBytes // only prefixes that have a quota

	Protected bool // it must not wait for a snapshot; see pause.go. Reports omit this field.
}

// PrefixBytes is the part of a Write that counts against the quota of a prefix.
type PrefixBytes struct {
	Prefix string
	Bytes  int64
}

// BytesOf returns the bytes that count against the quota of a prefix, or all bytes for "".
func (w Write) BytesOf(prefix string) int64 {
	if prefix == "" {
		return w.Bytes
	}
	for _, p := range w.Prefixes {
		if p.Prefix == prefix {
			return p.Bytes
		}
	}
	return 0
}

// AddPrefix counts more bytes against the quota of a prefix.
func (w *Write) AddPrefix(prefix string, bytes int64) {
	for i := range w.Prefixes {
		if w.Prefixes[i].Prefix == prefix {
			w.Prefixes[i].Bytes += bytes
			return
		}
	}
	w.Prefixes = append(w.Prefixes, PrefixBytes{prefix, bytes})
}

// report is the state that a node sends to all others. Its encoding follows the order of the
// fields. Numbers are varints, except for origin and coldness, and lists begin with their length.
type report struct {
	origin     uint64 // identifies the sender's process
	seq        uint64 // orders the reports of one origin
	round      uint64 // a new value asks the receivers to answer immediately
	ack        uint64 // the last round that the sender has received from the receiver
	evictions  uint64 // how many steps the sender has evicted
	maxMemory  int64  // 0: unlimited
	capacity   int64
	since      int64 // ms; when the announced write began to wait
	announced  Write // zero: no write is waiting
	partitions []Partition
	savings    Savings // release 0.8.0 omits the fields from here on while they are zero
	reserving  int64   // see Local.Reserving
	paused     bool    // see Planner.Pause
	floor      int64   // see Local.Floor
	shortage   int64   // see Local.Shortage
	urgent     bool    // the announced write is protected, and waits for a snapshot
	disk       Disk
	records    []Records // release 0.9.0 omits this field
}

var errMalformed = errors.New("budget: malformed memory report")

func (r *report) encode() []byte {
	b := binary.LittleEndian.AppendUint64(make([]byte, 0, 64+32*len(r.partitions)), r.origin)
	b = pack.AppendUvarints(b, r.seq, r.round, r.ack, r.evictions)
	b = appendVarints(b, r.maxMemory, r.capacity, r.since, int64(r.announced.Partition), r.announced.Bytes)
	b = pack.AppendUvarints(b, uint64(len(r.announced.Prefixes)))
	for _, p := range r.announced.Prefixes {
		b = appendVarints(pack.AppendBytes(b, p.Prefix), p.Bytes)
	}
	b = pack.AppendUvarints(b, uint64(len(r.partitions)))
	for _, p := range r.partitions {
		b = pack.AppendUvarints(b, uint64(p.ID), uint64(len(p.Groups)))
		for _, u := range p.Groups {
			b = appendVarints(pack.AppendBytes(b, u.Prefix), u.Stored, u.Pending, u.Evictable)
			b = binary.LittleEndian.AppendUint64(b, u.Coldness)
		}
	}
	b = appendVarints(r.savings.appendTo(b), r.reserving, bit(r.paused), r.floor)
	if r.floor > 0 {
		b = appendVarints(b, r.shortage)
	}
	return appendRecords(appendVarints(b, bit(r.urgent), r.disk.Limit, bit(r.disk.Full)), r.records)
}

// decodeReport ignores trailing bytes, so that a later release can add fields.
func decodeReport(body []byte, partitions int) (report, error) {
	d := pack.Reader{Rest: body}
	r := report{origin: d.U64(), seq: d.Uvarint(), round: d.Uvarint(), ack: d.Uvarint(), evictions: d.Uvarint(),
		maxMemory: d.Varint(), capacity: d.Varint(), since: d.Varint()}
	checked := func(id uint64) int {
		if id >= uint64(partitions) {
			d.Fail()
		}
		return int(id)
	}
	r.announced = Write{Partition: checked(uint64(d.Varint())), Bytes: d.Varint()}
	for n := d.Uvarint(); n > 0 && !d.Bad; n-- {
		r.announced.Prefixes = append(r.announced.Prefixes, PrefixBytes{d.Text(), d.Varint()})
	}
	for n := d.Uvarint(); n > 0 && !d.Bad; n-- {
		p := Partition{ID: checked(d.Uvarint())}
		for m := d.Uvarint(); m > 0 && !d.Bad; m-- {
			p.Groups = append(p.Groups, Usage{d.Text(), d.Varint(), d.Varint(), d.Varint(), d.U64()})
		}
		r.partitions = append(r.partitions, p)
	}
	if r.savings = readSavings(&d); d.More() {
		r.reserving = max(d.Varint(), 0)
	}
	r.paused = d.More() && d.Varint() != 0
	if d.More() {
		if r.floor = max(d.Varint(), 0); r.floor > 0 {
			r.shortage = d.Varint()
		}
	}
	r.urgent = d.More() && d.Varint() != 0
	if d.More() {
		r.disk = Disk{Limit: d.Varint(), Full: d.Varint() != 0}
	}
	if d.More() {
		r.records = readRecords(&d, checked)
	}
	if d.Bad {
		return report{}, errMalformed
	}
	return r, nil
}

func appendVarints(b []byte, numbers ...int64) []byte {
	for _, n := range numbers {
		b = binary.AppendVarint(b, n)
	}
	return b
}

func bit(set bool) int64 {
	if set {
		return 1
	}
	return 0
}
