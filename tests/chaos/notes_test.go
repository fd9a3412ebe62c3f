package chaos

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"
)

// notes is all that clients and the nemesis wrote down in a run.
type notes struct {
	began      time.Time
	fullMemory bool // set before the clients start

	mu     sync.Mutex
	calls  []call
	faults []fault
	odd    []string // answers that there must not be
	counts map[outcome]int

	pipelines [][]*request
}

// call is one operation on one key as its client saw it.
type call struct {
	Client     int
	Kind       string
	Key        string
	Arg, Arg2  string `json:",omitempty"`
	Out        string // "?" unknown
	Begun, End time.Duration
	Node       int
}

// fault is what was done to the cluster, and when.
type fault struct {
	At   time.Duration
	What string
}

func newNotes() *notes { return &notes{began: time.Now(), counts: map[outcome]int{}} }

func (n *notes) now() time.Duration { return time.Since(n.began) }

func (n *notes) fault(format string, args ...any) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.faults = append(n.faults, fault{n.now(), fmt.Sprintf(format, args...)})
}

// never is the end of a call whose outcome is unknown: it may happen at any time later.
const never = 24 * time.Hour

func (n *notes) call(c call, o outcome) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.counts[o]++
	switch o {
	case done:
		c.End = n.now()
	case unknown:
		c.Out, c.End = "?", never
		if c.Kind == "get" {
			return
		}
	case wrong:
		n.odd = append(n.odd, fmt.Sprintf("%+v", c))
		return
	default:
		return
	}
	n.calls = append(n.calls, c)
}

func (n *notes) strange(format string, args ...any) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.odd = append(n.odd, fmt.Sprintf(format, args...))
}

// save writes everything for people to look at.
func (n *notes) save(dir string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f, err := os.Create(filepath.Join(dir, "history.jsonl"))
	if err != nil {
		return
	}
	defer f.Close()
	e := json.NewEncoder(f)
	for _, x := range n.faults {
		e.Encode(x) //nolint:errcheck // of use to people only
	}
	for _, x := range n.calls {
		e.Encode(x) //nolint:errcheck // as above
	}
	for _, pipeline := range n.pipelines {
		e.Encode(fmt.Sprint(pipeline)) //nolint:errcheck // as above
	}
}
