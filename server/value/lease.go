package value

import "encoding/binary"

// Lease is what a key of the read-through family has before its value: until when
// the value may be served and to whom, which tags it carries, and who may replace
// it. Its bytes:
//
//	 0        2      3      4                                 28     36
//	+--------+------+------+--------+-------+-------+--------+------+- - - - - - - - - -
//	| length | form | tags | filled | fresh | stale | kept   | born | claim | early | tags | value
//	+--------+------+------+--------+-------+-------+--------+------+- - - - - - - - - -
//
// Times are ms in 6 bytes. claim (hasClaim) is epoch and number of a token and two
// times, early (hasEarly) the factors of the early refresh, and the tags come from EncodeTags.
type Lease struct {
	Form   Form
	Filled int64  // when the value came
	Fresh  int64  // end of freshness; of a hold, its end; 0: none
	Stale  int64  // until then it may be served while somebody refreshes it
	Kept   int64  // until then it may be served when the load fails
	Born   uint64 // number of the lease with which it came
	Tags   []byte // from EncodeTags; a slice of what was decoded

	// The claim: who may fill. Number 0: nobody.
	Epoch, Number uint64
	Till          int64 // end of the claim
	Quiet         int64 // until then nobody else is asked to load

	// The early refresh: how long a load takes in ms, and how eager to be in
	// hundredths. Delay 0: none.
	Delay, Eager uint32
}

// Form is what stands behind a Lease.
type Form uint8

// The forms.
const (
	Unfilled Form = iota // nothing yet
	Filled               // a value
	Negative             // that there is none
	Held                 // nothing, and it must not be filled
)

const (
	leaseFixed = 36
	leaseClaim = 28
	leaseEarly = 6
	hasClaim   = 1 << 7
	hasEarly   = 1 << 6
	formBits   = 1<<6 - 1

	// MaxTags is how many tags a value may carry.
	MaxTags = 64
)

// Len is how many bytes Put takes.
func (l *Lease) Len() int {
	n := leaseFixed + len(l.Tags)
	if l.claimed() {
		n += leaseClaim
	}
	if l.Delay != 0 {
		n += leaseEarly
	}
	return n
}

func (l *Lease) claimed() bool { return l.Number != 0 || l.Quiet != 0 }

// Put writes the Lease to the beginning of b, which has at least Len bytes.
func (l *Lease) Put(b []byte) {
	binary.LittleEndian.PutUint16(b, uint16(l.Len()))
	b[2], b[3] = byte(l.Form), byte(CountTags(l.Tags))
	putMs(b[4:], l.Filled)
	putMs(b[10:], l.Fresh)
	putMs(b[16:], l.Stale)
	putMs(b[22:], l.Kept)
	binary.LittleEndian.PutUint64(b[28:], l.Born)
	at := leaseFixed
	if l.claimed() {
		b[2] |= hasClaim
		binary.LittleEndian.PutUint64(b[at:], l.Epoch)
		binary.LittleEndian.PutUint64(b[at+8:], l.Number)
		putMs(b[at+16:], l.Till)
		putMs(b[at+22:], l.Quiet)
		at += leaseClaim
	}
	if l.Delay != 0 {
		b[2] |= hasEarly
		binary.LittleEndian.PutUint32(b[at:], l.Delay)
		binary.LittleEndian.PutUint16(b[at+4:], uint16(l.Eager))
		at += leaseEarly
	}
	copy(b[at:], l.Tags)
}

// ReadLease reads the Lease before a value. Not ok: b holds none.
func ReadLease(b []byte) (l Lease, value []byte, ok bool) {
	if len(b) < leaseFixed {
		return l, nil, false
	}
	n := int(binary.LittleEndian.Uint16(b))
	form, tags := b[2], tagsLen(int(b[3]), n)
	want := leaseFixed + tags
	if form&hasClaim != 0 {
		want += leaseClaim
	}
	if form&hasEarly != 0 {
		want += leaseEarly
	}
	if n != want || n > len(b) || Form(form&formBits) > Held || b[3] > MaxTags {
		return l, nil, false
	}
	l = Lease{
		Form:   Form(form & formBits),
		Filled: ms(b[4:]), Fresh: ms(b[10:]), Stale: ms(b[16:]), Kept: ms(b[22:]),
		Born: binary.LittleEndian.Uint64(b[28:]),
		Tags: b[n-tags : n : n],
	}
	at := leaseFixed
	if form&hasClaim != 0 {
		l.Epoch, l.Number = binary.LittleEndian.Uint64(b[at:]), binary.LittleEndian.Uint64(b[at+8:])
		l.Till, l.Quiet = ms(b[at+16:]), ms(b[at+22:])
		at += leaseClaim
	}
	if form&hasEarly != 0 {
		l.Delay, l.Eager = binary.LittleEndian.Uint32(b[at:]), uint32(binary.LittleEndian.Uint16(b[at+4:]))
	}
	return l, b[n:], l.Len() == n // else a part is there that says nothing
}

// LeaseLen is how long the Lease is that a payload begins with.
func LeaseLen(b []byte) int { return int(binary.LittleEndian.Uint16(b)) }

// LeaseFresh is until when the value of a payload is fresh; 0: without end.
func LeaseFresh(b []byte) int64 { return ms(b[10:]) }

// SetLeaseEnd makes the value of a payload fresh until at, and unusable afterwards. 0 means without end.
func SetLeaseEnd(b []byte, at int64) {
	putMs(b[10:], at)
	putMs(b[16:], 0)
	putMs(b[22:], 0)
}

// LeaseFilled tells whether a payload has a value.
func LeaseFilled(b []byte) bool { return Form(b[2]&formBits) == Filled }

// FreshValue returns the value of a payload and when it came. Not ok: there is none, it is
// not fresh now, or it has an early refresh.
func FreshValue(b []byte, now int64) (val []byte, filled int64, ok bool) {
	if fresh := LeaseFresh(b); b[2]&^hasClaim != byte(Filled) || fresh != 0 && fresh <= now {
		return nil, 0, false
	}
	return b[LeaseLen(b):], ms(b[4:]), true
}

// End is when all that the Lease allows is over; 0: never.
func (l *Lease) End() int64 {
	if l.Form == Filled && l.Fresh == 0 {
		return 0
	}
	end := max(l.Fresh, l.Till)
	if l.Form == Filled {
		end = max(end, l.Stale, l.Kept)
	}
	return end
}

// Unclaim takes the claim away.
func (l *Lease) Unclaim() { l.Epoch, l.Number, l.Till, l.Quiet = 0, 0, 0, 0 }

// MaxMs is the latest time that a Lease can hold.
const MaxMs = 1<<48 - 1

func putMs(b []byte, t int64) {
	t = min(max(t, 0), MaxMs)
	binary.LittleEndian.PutUint32(b, uint32(t))
	binary.LittleEndian.PutUint16(b[4:], uint16(t>>32))
}

func ms(b []byte) int64 {
	return int64(binary.LittleEndian.Uint32(b)) | int64(binary.LittleEndian.Uint16(b[4:]))<<32
}
