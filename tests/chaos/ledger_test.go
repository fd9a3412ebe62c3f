package chaos

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// ledger counts what was put into collections, to the last element.
type ledger struct {
	mu     sync.Mutex
	put    map[string]map[string]outcome // collection -> element -> done or unknown
	seats  map[string]map[int]string     // list -> length that RPUSH told -> element
	popped map[string][]string           // queue -> elements, in no order
	lost   map[string]int                // queue -> pops whose outcome is unknown
	faults []string

	jobsInDoubt int // pops of jobQueues whose outcome is unknown; each excuses one missing job

	// publishers numbers the connections of all calls of watchMessages, because a node that was cut off
	// can deliver the messages of one call to a subscriber of the next.
	publishers atomic.Int64
}

func newLedger() *ledger {
	return &ledger{put: map[string]map[string]outcome{}, seats: map[string]map[int]string{}, popped: map[string][]string{}, lost: map[string]int{}}
}

// The collections, and the accounts, which hold a sum of zero for ever.
const (
	lists    = 6
	strung   = 4
	sets     = 4
	queues   = 3
	accounts = 5
)

func (l *ledger) fault(format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.faults = append(l.faults, fmt.Sprintf(format, args...))
}

// note remembers what came of putting an element somewhere.
func (l *ledger) note(key, element string, o outcome, r protocol.Reply) {
	if o != done && o != unknown {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.put[key] == nil {
		l.put[key], l.seats[key] = map[string]outcome{}, map[int]string{}
	}
	l.put[key][element] = o
	if o != done || !strings.HasPrefix(key, "list:") {
		return
	}
	if other := l.seats[key][int(r.Int)]; other != "" {
		l.faults = append(l.faults, fmt.Sprintf("%s: RPUSH of %s and of %s both told length %d", key, other, element, r.Int))
	}
	l.seats[key][int(r.Int)] = element
}

// grow puts elements into collections, in a pipeline.
func (l *ledger) grow(w *worker) {
	var commands [][]string
	var keys, elements []string
	for range 1 + w.rnd.IntN(8)*w.rnd.IntN(2) {
		element := fmt.Sprint(w.id, ".", w.seq)
		w.seq++
		var key string
		switch w.rnd.IntN(4) {
		case 0:
			key = fmt.Sprint("str:", w.rnd.IntN(strung))
			commands = append(commands, []string{"APPEND", key, element + ","})
		case 1:
			key = fmt.Sprint("set:", w.rnd.IntN(sets))
			commands = append(commands, []string{"SADD", key, element})
		default:
			key = fmt.Sprint("list:", w.rnd.IntN(lists))
			commands = append(commands, []string{"RPUSH", key, element})
		}
		keys, elements = append(keys, key), append(elements, element)
	}
	replies, outcomes := w.pipeline(commands)
	for i := range commands {
		if w.moved(replies[i]) {
			replies[i], outcomes[i] = w.do(commands[i]...)
		}
		l.note(keys[i], elements[i], outcomes[i], replies[i])
	}
}

// queue puts an element into a queue, or takes one out.
func (l *ledger) queue(w *worker) {
	key := fmt.Sprint("queue:", w.rnd.IntN(queues))
	switch w.rnd.IntN(4) {
	case 0, 1:
		element := fmt.Sprint(w.id, ".", w.seq)
		w.seq++
		r, o := w.do("LPUSH", key, element)
		l.note(key, element, o, r)
	case 2:
		r, o := w.do("BRPOP", key, "0.05")
		if o == done && len(r.Elems) == 2 {
			l.pop(key, string(r.Elems[1].Str))
		} else if o == unknown {
			l.miss(key)
		}
	default:
		r, o := w.do("RPOP", key)
		if o == done && r.Kind != protocol.NullKind {
			l.pop(key, string(r.Str))
		} else if o == unknown {
			l.miss(key)
		}
	}
}

// jobQueues have no hash tags. The first two share a partition.
var jobQueues = []string{"queue:job0", "queue:job4", "queue:job1", "queue:job2"}

// job pushes jobs in a transaction, or pops a job from any of several queues.
func (l *ledger) job(w *worker) {
	keys := pick(w.rnd, jobQueues, 2+w.rnd.IntN(len(jobQueues)-1))
	if w.rnd.IntN(3) == 0 {
		first, second := fmt.Sprint(w.id, ".", w.seq), fmt.Sprint(w.id, ".", w.seq+1)
		w.seq += 2
		r, o := w.pipeline([][]string{{"MULTI"}, {"SADD", "queue:names", keys[0]}, {"LPUSH", keys[0], first, second}, {"EXEC"}})
		l.note(keys[0], first, o[3], r[3])
		l.note(keys[0], second, o[3], r[3])
		return
	}
	r, o := w.here(slices.Concat([]string{"BRPOP"}, keys, []string{"0.05"})...)
	if o == done && len(r.Elems) == 2 {
		l.pop(string(r.Elems[0].Str), string(r.Elems[1].Str))
	} else if o == unknown {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.jobsInDoubt++
	}
}

func (l *ledger) pop(key, element string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.popped[key] = append(l.popped[key], element)
}

func (l *ledger) miss(key string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lost[key]++
}

const transferScript = `redis.call('hincrby', KEYS[1], ARGV[1], -ARGV[3]) redis.call('hincrby', KEYS[1], ARGV[2], ARGV[3]) return 1`

// transfer moves something between accounts, or looks at all of them: their sum is
// zero at any time. The accounts of odd banks are fields of a hash, of even ones keys.
func (l *ledger) transfer(w *worker) {
	bank := w.rnd.IntN(4)
	from, to, n := w.rnd.IntN(accounts), w.rnd.IntN(accounts), strconv.Itoa(1+w.rnd.IntN(9))
	hash := fmt.Sprint("bank:", bank)
	switch {
	case w.rnd.IntN(2) == 0:
		r, o := w.do(l.accounts(bank)...)
		if o == done {
			l.checkSum(fmt.Sprint("node ", w.node, ": bank ", bank), r)
		}
	case bank%2 == 1:
		w.do("EVAL", transferScript, "1", hash, strconv.Itoa(from), strconv.Itoa(to), n)
	default:
		w.together([][]string{{"MULTI"}, {"DECRBY", account(bank, from), n}, {"INCRBY", account(bank, to), n}, {"EXEC"}})
		if w.rnd.IntN(8) == 0 {
			w.drop()
		}
	}
}

func account(bank, i int) string { return fmt.Sprintf("acc:{b%d}:%d", bank, i) }

// accounts is the command that reads a bank.
func (l *ledger) accounts(bank int) []string {
	if bank%2 == 1 {
		return []string{"HVALS", fmt.Sprint("bank:", bank)}
	}
	words := []string{"MGET"}
	for i := range accounts {
		words = append(words, account(bank, i))
	}
	return words
}

func (l *ledger) checkSum(what string, r protocol.Reply) {
	sum := 0
	for _, e := range r.Elems {
		n, _ := strconv.Atoi(string(e.Str))
		sum += n
	}
	if sum != 0 {
		l.fault("%s: the accounts' sum is %d: %s", what, sum, strings.ReplaceAll(protocol.Format(r), "\n", " "))
	}
}

// check compares the collections at the end with what was put in.
func (l *ledger) check(f *testcluster.Cluster) []string {
	for key, put := range l.put {
		var found []string
		switch name, _, _ := strings.Cut(key, ":"); name {
		case "str":
			found = l.read(f, key, "GET")
		case "set":
			found = l.read(f, key, "SMEMBERS")
		default:
			found = l.read(f, key, "LRANGE", "0", "-1")
		}
		l.compare(key, put, found)
	}
	for bank := range 4 {
		if r, err := finally(f, l.accounts(bank)...); err != nil {
			l.fault("bank %d: %v", bank, err)
		} else {
			l.checkSum(fmt.Sprint("at the end: bank ", bank), r)
		}
	}
	return l.faults
}

// read is the elements of a collection at the end.
func (l *ledger) read(f *testcluster.Cluster, key, command string, rest ...string) (found []string) {
	r, err := finally(f, append([]string{command, key}, rest...)...)
	if err != nil {
		l.fault("%s: %v", key, err)
		return nil
	}
	if command == "GET" {
		return strings.FieldsFunc(string(r.Str), func(c rune) bool { return c == ',' })
	}
	for _, e := range r.Elems {
		found = append(found, string(e.Str))
	}
	return found
}

// compare tells what is lost, there twice, or nobody's. What was popped counts as there.
func (l *ledger) compare(key string, put map[string]outcome, found []string) {
	seen := map[string]int{}
	for i, e := range found {
		seen[e]++
		if at := l.seats[key][i+1]; at != "" && at != e {
			l.fault("%s: element %d is %s, RPUSH of %s told that place", key, i+1, e, at)
		}
	}
	for _, e := range l.popped[key] {
		seen[e]++
	}
	lost := 0
	for e, o := range put {
		if seen[e] == 0 && o == done {
			if l.jobsInDoubt > 0 && slices.Contains(jobQueues, key) {
				l.jobsInDoubt--
			} else if lost++; lost > l.lost[key] {
				l.fault("%s: %s was acknowledged and is lost", key, e)
			}
		}
	}
	for e, n := range seen {
		if n > 1 {
			l.fault("%s: %s is there %d times", key, e, n)
		}
		if _, known := put[e]; !known {
			l.fault("%s: %s was never acknowledged nor in doubt", key, e)
		}
	}
}
