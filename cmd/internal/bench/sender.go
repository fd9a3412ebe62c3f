package bench

import (
	"strconv"
	"strings"
	"time"

	"github.com/cachedserver/cached/internal/loadgen"
)

// sender is the loadgen.Workload of one thread or connection. It sends a random mix of GET and SET.
// The Tag of a batch is its number of GET requests.
type sender struct {
	tally
	load   *Load
	driver *loadgen.Driver
	keys   picker

	get, set []byte // the encoded commands up to the key
	value    []byte // the rest of SET after the key
}

func newSender(l *Load, d *loadgen.Driver, keys picker) *sender {
	keyLen := strconv.Itoa(len(l.Prefix) + keyDigits)
	return &sender{
		tally: newTally(), load: l, driver: d, keys: keys,
		get:   []byte("*2\r\n$3\r\nGET\r\n$" + keyLen + "\r\n"),
		set:   []byte("*3\r\n$3\r\nSET\r\n$" + keyLen + "\r\n"),
		value: []byte("\r\n$" + strconv.Itoa(l.Value) + "\r\n" + strings.Repeat("x", l.Value) + "\r\n"),
	}
}

// Next encodes one pipeline of requests.
func (s *sender) Next(b *loadgen.Batch) bool {
	l := s.load
	b.Expect = l.Depth
	for range l.Depth {
		if l.Reads == 1 || s.keys.random.Float64() < l.Reads {
			b.Out = append(appendKey(append(b.Out, s.get...), l.Prefix, s.keys.key()), "\r\n"...)
			b.Tag++
		} else {
			b.Out = append(appendKey(append(b.Out, s.set...), l.Prefix, s.keys.key()), s.value...)
		}
	}
	return true
}

// Answered records a batch, unless it was due during the warm-up or finished after the end of a closed loop.
func (s *sender) Answered(b *loadgen.Batch) {
	now := s.driver.Elapsed()
	if b.Due < s.load.Warmup || s.load.Rate == 0 && now > s.driver.Duration {
		return
	}
	reads, writes := b.Tag, s.load.Depth-b.Tag
	if reads > 0 {
		s.reads.add(now-b.Due, reads)
	}
	if writes > 0 {
		s.writes.add(now-b.Due, writes)
	}
	s.missed += b.Nulls
	s.errors += b.Errors
	if s.err == "" {
		s.err = b.Err
	}
}

// Unsent records a batch as if it had been answered at the end of the round, which is a lower bound on its latency.
func (s *sender) Unsent(due time.Duration) {
	if due < s.load.Warmup {
		return
	}
	latencies := s.reads
	if s.load.Reads == 0 {
		latencies = s.writes
	}
	s.unsent += int64(s.load.Depth)
	latencies.add(s.driver.Duration-due, s.load.Depth)
}
