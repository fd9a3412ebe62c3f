package activity

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	eventsKept   = 64               // of each kind, so that a flood of one kind does not erase the others
	maxEventText = 300              // bytes of each text field
	repeatWindow = time.Minute      // a repetition within this time extends an event
	foldWindow   = 15 * time.Second // nodes that report one topic within this time saw the same happening
)

// The kinds of events.
const (
	KindNode     = "node"     // a node started, joined, left or changed its readiness
	KindFailover = "failover" // a node or a partition's leader was lost
	KindSetting  = "setting"  // a setting, user or prefix rule changed
	KindDeletion = "deletion" // a command deleted keys in bulk
	KindRefusal  = "refusal"  // writes or connections were refused
	KindLatency  = "latency"  // requests were slow
	KindMirror   = "mirror"   // a mirror changed, stalled or resumed
	KindEviction = "eviction" // eviction started or stopped
)

// Event is something that happened to the node or its cluster.
type Event struct {
	Time    int64  `json:"time"`              // unix milliseconds
	Text    string `json:"text"`              // never contains keys, user names or secrets
	Problem bool   `json:"problem,omitempty"` // clients may have noticed

	Kind   string `json:"kind,omitempty"`
	Nodes  string `json:"nodes,omitempty"`  // the nodes that reported it, separated by commas
	User   string `json:"user,omitempty"`   // who caused it
	Client string `json:"client,omitempty"` // the address of the user's connection
	Detail string `json:"detail,omitempty"` // may contain user data, such as a key pattern

	Until   int64 `json:"until,omitempty"`      // unix milliseconds of the last repetition
	Count   int64 `json:"count,omitempty"`      // occurrences, or the number of things that Text names
	Longest int64 `json:"longest_ms,omitempty"` // the longest duration among the occurrences
}

// Report is one node's record of an event. Nodes exchange and store reports.
type Report struct {
	Event
	ID    uint64 `json:"id"`
	Topic string `json:"topic,omitempty"` // identifies the happening if Text varies
	Unit  string `json:"unit,omitempty"`  // what Count counts, in the singular; the default is occurrences

	own     bool   // this process made the report
	version uint64 // of the Events, when the report last needed to be passed on
}

// subject is equal for reports that describe the same thing.
type subject struct{ kind, topic, user, client, detail string }

func (r *Report) subject() subject {
	if r.Topic != "" {
		return subject{kind: r.Kind, topic: r.Topic}
	}
	return subject{r.Kind, r.Text, r.User, r.Client, r.Detail}
}

// Events is a bounded timeline. Timelines that have merged each other's reports list the same events.
// The zero value is ready, and it is safe for concurrent use.
type Events struct {
	mu      sync.Mutex // guards the fields below
	node    string
	byKind  map[string][]Report
	version uint64
	lastID  uint64 // starts at a random number, so that IDs are unique in the cluster
}

// Add records an event of KindNode that was no problem.
func (e *Events) Add(at time.Time, text string, args ...any) {
	e.Record(at, Report{Event: Event{Kind: KindNode, Text: fmt.Sprintf(text, args...)}})
}

// AddProblem records an event of KindNode that clients may have noticed.
func (e *Events) AddProblem(at time.Time, text string, args ...any) {
	e.Record(at, Report{Event: Event{Kind: KindNode, Text: fmt.Sprintf(text, args...), Problem: true}})
}

// Record adds a report of this node. A report with a Count extends a recent one with the same subject.
func (e *Events) Record(at time.Time, r Report) {
	for _, text := range []*string{&r.Text, &r.User, &r.Client, &r.Detail, &r.Topic} {
		*text = Excerpt(*text)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.version++
	r.Time, r.Until = at.UnixMilli(), at.UnixMilli()
	reports := e.byKind[r.Kind]
	for i := range reports {
		old := &reports[i]
		if r.Count > 0 && old.own && r.Time-old.Until < repeatWindow.Milliseconds() && old.subject() == r.subject() {
			old.absorb(&r)
			old.version = e.version
			return
		}
	}
	if e.lastID == 0 {
		e.lastID = rand.Uint64() >> 1
	}
	e.lastID++
	r.ID, r.Nodes, r.own, r.version = e.lastID, e.node, true, e.version
	e.insert(r)
}

// Excerpt escapes a text as Text does, and shortens it to the length that an event keeps.
func Excerpt(s string) string {
	if s = Text(s[:min(len(s), maxEventText+1)]); len(s) > maxEventText {
		return strings.ToValidUTF8(s[:maxEventText-3], "") + "..."
	}
	return strings.Clone(s)
}

// absorb adds the occurrences of another report. The longest occurrence supplies the description.
func (r *Report) absorb(other *Report) {
	r.Until, r.Count = max(r.Until, other.Until), r.Count+other.Count
	if other.Longest > r.Longest {
		r.Longest, r.Text, r.User, r.Client, r.Detail = other.Longest, other.Text, other.User, other.Client, other.Detail
	}
}

// insert adds a report, and drops the oldest of its kind if there are too many. It reports whether r was kept.
func (e *Events) insert(r Report) bool {
	if e.byKind == nil {
		e.byKind = map[string][]Report{}
	}
	reports := e.byKind[r.Kind]
	if len(reports) == eventsKept {
		oldest := slices.MinFunc(reports, compareEnds)
		if !r.own && compareEnds(r, oldest) < 0 {
			return false
		}
		reports = slices.DeleteFunc(reports, func(old Report) bool { return old.ID == oldest.ID })
	}
	e.byKind[r.Kind] = append(reports, r)
	return true
}

func compareEnds(a, b Report) int {
	return cmp.Or(cmp.Compare(a.Until, b.Until), cmp.Compare(a.ID, b.ID))
}

// SetNode names the node in its reports, including those from before it joined its cluster.
func (e *Events) SetNode(name string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.node == name {
		return
	}
	e.node = name
	for _, reports := range e.byKind { // order: reports are independent
		for i := range reports {
			if reports[i].own {
				reports[i].Nodes = name
			}
		}
	}
}

// Since returns the reports to pass on to a timeline that has those up to a version, and the current version.
func (e *Events) Since(version uint64) (changed []Report, current uint64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if version == e.version {
		return nil, version
	}
	for _, reports := range e.byKind { // order: receivers sort
		for i := range reports {
			if reports[i].version > version {
				changed = append(changed, reports[i])
			}
		}
	}
	return changed, e.version
}

// Merge adds the reports of another timeline. New reports are passed on, in case their node fails. Updates
// are not, because their node sends one every second while the event lasts.
func (e *Events) Merge(reports []Report) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, r := range reports {
		known := e.byKind[r.Kind]
		if i := slices.IndexFunc(known, func(old Report) bool { return old.ID == r.ID }); i < 0 {
			if r.own, r.version = false, e.version+1; e.insert(r) {
				e.version++
			}
		} else if r.Count > known[i].Count {
			known[i].Event = r.Event
		}
	}
}

// List returns the events, newest first. The reports of several nodes about one happening are one event.
// In a cluster, the name of the reporting node replaces "this node".
func (e *Events) List() []Event {
	reports, _ := e.Since(0)
	slices.SortFunc(reports, func(a, b Report) int {
		return cmp.Or(cmp.Compare(a.Time, b.Time), cmp.Compare(a.Nodes, b.Nodes), cmp.Compare(a.ID, b.ID))
	})
	type line struct {
		*Report
		nodes []string
	}
	var lines []*line
	latest := map[subject]*line{}
	for i := range reports {
		r := &reports[i]
		if r.Nodes != "" && r.Client == "" { // a node may report before it has a name; a client's text stays as it is
			r.Text = strings.ReplaceAll(r.Text, "this node", r.Nodes)
		}
		if l := latest[r.subject()]; l != nil && r.Time-l.Until <= foldWindow.Milliseconds() && !slices.Contains(l.nodes, r.Nodes) {
			l.absorb(r)
			l.nodes = append(l.nodes, r.Nodes)
			continue
		}
		l := &line{r, []string{r.Nodes}}
		lines, latest[r.subject()] = append(lines, l), l
	}
	list := make([]Event, 0, len(lines)) // never nil: JSON would have null
	for _, l := range slices.Backward(lines) {
		slices.Sort(l.nodes)
		l.Nodes, l.Text = strings.Join(l.nodes, ","), l.Text+l.extent()
		list = append(list, l.Event)
	}
	return list
}

// extent describes the count and the durations, for the end of the text.
func (r *Report) extent() string {
	var parts []string
	if r.Count > 1 {
		parts = append(parts, fmt.Sprintf("%d %ss", r.Count, cmp.Or(r.Unit, "time")))
	} else if r.Count == 1 && r.Unit != "" {
		parts = append(parts, "1 "+r.Unit)
	}
	if lasted := time.Duration(r.Until-r.Time) * time.Millisecond; r.Count > 1 && lasted >= time.Second {
		parts[0] += " in " + lasted.Round(time.Second).String()
	}
	if r.Longest > 0 {
		parts = append(parts, fmt.Sprintf("up to %d ms", r.Longest))
	}
	if len(parts) == 0 {
		return ""
	}
	return " (" + strings.Join(parts, ", ") + ")"
}
