package transfer

import (
	"math"
	"slices"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/store"
)

const (
	// pieceBytes is the size of a piece, and so of a log entry. A piece never splits an element.
	pieceBytes = 256 << 10
	// maxTries limits how often one value is transferred for a transaction.
	maxTries = 3
	// maxValues limits the values that one transaction transfers, because a script may find others in each run.
	maxValues = 1024
	// renewEvery is the interval at which finished transfers are kept alive while others run.
	renewEvery = Lifetime * time.Millisecond / 4
)

// Step runs a command in the partition of its first key, and returns the encoded reply.
type Step func(db int, args ...[]byte) (reply []byte)

// Host is the cluster as a transfer uses it while the transaction holds no partition.
type Host interface {
	// Do runs a command by itself on the leader of its first key, and returns the encoded reply.
	Do(db int, args ...[]byte) (reply []byte)
	// StageName returns a name that no other stage has, in the stripe of a key.
	StageName(db int, key []byte) []byte
}

// Key is a key in a database.
type Key struct {
	DB   int
	Name string
}

// Request describes the value that a command moves or copies.
type Request struct {
	From, To   Key
	Events     [][]byte              // class and name of each event of the destination
	MaxWrite   int64                 // cluster-max-write
	MaxChanges int64                 // bytes by which the source may differ from its capture
	Admit      func() protocol.Error // returns an error if the stage does not fit into memory

	// Born, if set, returns the value.Lease.Born that a value with these tags gets at its destination.
	Born func(tags []byte) uint64
}

// Set holds the transfers of one transaction, over all its attempts. It is not safe for concurrent use.
// Empty, Pending, Aborted and EndAttempt accept a nil receiver.
type Set struct {
	host    Host
	all     []*transfer
	renewed time.Time
	aborted protocol.Error // of the current attempt
}

// transfer is one value of a transaction.
type transfer struct {
	from, to  Key
	pieceSize int
	name      []byte // of the capture and the stage; nil if there are none

	tries   int
	failure protocol.Error // of the last try

	used    bool // by the current attempt
	pending bool // the current attempt has found it missing
}

// NewSet returns an empty set. Close must follow.
func NewSet(host Host) *Set { return &Set{host: host} }

// Move gives the destination the source's value, using the steps of a transaction. It does not delete the source.
// If the value is not staged yet, Move changes nothing and the set becomes Pending. The transaction may then
// continue in order to find its other transfers, but it must not commit. A refusal changes nothing either.
func (s *Set) Move(step Step, r Request) (promoted bool, refusal protocol.Error) {
	i := slices.IndexFunc(s.all, func(t *transfer) bool { return t.from == r.From && t.to == r.To })
	if i < 0 && len(s.all) == maxValues || i >= 0 && s.all[i].used {
		return false, errRepeated
	}
	if i < 0 {
		if err := r.Admit(); err != "" {
			return false, err
		}
		i, s.all = len(s.all), append(s.all, &transfer{from: r.From, to: r.To, pieceSize: int(min(pieceBytes, r.MaxWrite/4))})
	}
	t := s.all[i]
	t.used = true
	if t.name != nil {
		if t.failure = t.promote(step, r); t.failure == "" {
			return true, ""
		}
	}
	if t.tries == maxTries || t.failure.Code() == protocol.ErrOOM.Code() {
		return false, t.failure
	}
	t.pending = true
	return false, ""
}

func (t *transfer) promote(step Step, r Request) protocol.Error {
	reply, err := decode(step(t.from.DB, []byte(changesName), []byte(t.from.Name), t.name, word(int(min(r.MaxChanges, math.MaxInt)))))
	if err == "" {
		if r.Born != nil {
			reply.Str = store.RenumberChanges(reply.Str, r.Born)
		}
		_, err = decode(step(t.to.DB, append([][]byte{[]byte(promoteName), []byte(t.to.Name), t.name, reply.Str}, r.Events...)...))
	}
	return err
}

// decode returns a reply, or the error that it holds.
func decode(b []byte) (protocol.Reply, protocol.Error) {
	reply, _, err := protocol.DecodeReply(b)
	switch {
	case err != nil:
		return reply, errLost
	case b[0] == '-':
		return reply, protocol.Error(reply.Str)
	}
	return reply, ""
}

// Empty reports whether the transaction has needed no transfer.
func (s *Set) Empty() bool { return s == nil || len(s.all) == 0 }

// Pending reports whether the current attempt needs a value that is not staged.
func (s *Set) Pending() bool {
	return s != nil && slices.ContainsFunc(s.all, func(t *transfer) bool { return t.pending })
}

// Abort makes the whole transaction fail with a refusal of Move, so that no half of a swap commits.
func (s *Set) Abort(refusal protocol.Error) { s.aborted = refusal }

// Aborted returns the argument of Abort in the current attempt, or "".
func (s *Set) Aborted() protocol.Error {
	if s == nil {
		return ""
	}
	return s.aborted
}

// EndAttempt prepares the set for the transaction's next attempt, and returns Pending.
func (s *Set) EndAttempt() (pending bool) {
	if s != nil {
		s.aborted = ""
		for _, t := range s.all {
			t.used = false
		}
	}
	return s.Pending()
}

// Run stages the pending values. The transaction must hold no partition. Its next attempt reports any failure.
func (s *Set) Run() {
	s.renewed = time.Now()
	for _, t := range s.all {
		if !t.pending {
			continue
		}
		s.discard(t)
		t.name = s.host.StageName(t.to.DB, []byte(t.to.Name))
		t.tries++
		if t.failure = s.stage(t); t.failure != "" {
			s.discard(t)
		}
		t.pending = false
	}
}

// stage copies a value piece by piece, with one piece in flight.
func (s *Set) stage(t *transfer) protocol.Error {
	for cursor, first := 0, 1; first == 1 || cursor != 0; first = 0 {
		reply, err := decode(s.read(t, cursor))
		if err == errLost && first == 1 { // the value exists only within the transaction
			t.tries, err = maxTries, errUncommitted
		}
		if err == "" {
			cursor = int(reply.Elems[0].Int)
			_, err = decode(s.host.Do(t.to.DB, []byte(stageName), t.name, word(first), reply.Elems[1].Str))
		}
		if err != "" {
			return err
		}
		s.renew()
	}
	return ""
}

func (s *Set) read(t *transfer, cursor int) []byte {
	return s.host.Do(t.from.DB, []byte(pieceName), []byte(t.from.Name), t.name, word(cursor), word(t.pieceSize))
}

// renew keeps the finished captures and stages from expiring. Move notices those that are lost nevertheless.
func (s *Set) renew() {
	if time.Since(s.renewed) < renewEvery {
		return
	}
	s.renewed = time.Now()
	for _, t := range s.all {
		if t.name != nil && !t.pending {
			s.read(t, math.MaxInt)
			s.host.Do(t.to.DB, []byte(stageName), t.name, word(0), nil)
		}
	}
}

// discard frees a capture and a stage. If that fails, they expire.
func (s *Set) discard(t *transfer) {
	if t.name != nil {
		s.host.Do(t.from.DB, []byte(releaseName), []byte(t.from.Name), t.name)
		s.host.Do(t.to.DB, []byte(unstageName), t.name)
		t.name = nil
	}
}

// Close frees all captures, and the stages that were not promoted.
func (s *Set) Close() {
	for _, t := range s.all {
		s.discard(t)
	}
}
