package chaos

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// checkPipelineHistory checks that every write took effect at most once, and that the requests have a
// linearization that respects each connection's order (docs/develop/consistency.md).
//
// The final values show the order of the writes, so the check takes linear time. A search with
// porcupine would be exponential in the number of requests in flight, which pipelines make large.
func checkPipelineHistory(pipelines [][]*request, final map[string]string, onePartition bool) error {
	all := slices.Concat(pipelines...)
	p := precedence{before: map[*request][]*request{}, latest: map[*request]*request{}}
	applied := map[*request]int{}
	for _, r := range all {
		if r.outcome == done && len(r.lengths) != len(r.keys) {
			return fmt.Errorf("malformed reply: %v", r)
		}
	}
	for _, key := range pipelineKeys {
		if err := p.addKeyOrder(all, key, final[key], applied); err != nil {
			return fmt.Errorf("%s: %w", key, err)
		}
	}
	for _, pipeline := range pipelines {
		for i, r := range pipeline {
			for _, earlier := range pipeline[:i] {
				// A request with an unknown outcome may take effect at any later time.
				if earlier.outcome == done && (onePartition || r.waitsFor(earlier)) {
					p.add(earlier, r)
				}
			}
		}
	}
	for _, r := range all {
		if r.outcome != done && applied[r] == 0 {
			continue
		}
		if r.token != "" && applied[r] != len(r.keys) {
			return fmt.Errorf("write lost on %d of its keys: %v", len(r.keys)-applied[r], r)
		}
		if err := p.linearize(r, nil); err != nil {
			return err
		}
	}
	return nil
}

// waitsFor reports whether r must take effect after an earlier request of its connection.
func (r *request) waitsFor(earlier *request) bool {
	return r.kind != plainRequest && earlier.token != "" ||
		slices.ContainsFunc(r.keys, func(key string) bool { return slices.Contains(earlier.keys, key) })
}

// precedence is a graph of the order in which requests must have taken effect.
type precedence struct {
	before map[*request][]*request // direct predecessors
	latest map[*request]*request   // the last to be sent among a request and all its predecessors
}

func (p precedence) add(first, second *request) {
	if first != nil && second != nil {
		p.before[second] = append(p.before[second], first)
	}
}

// addKeyOrder orders the writes of a key and counts them in applied. It puts each read between two writes.
func (p precedence) addKeyOrder(all []*request, key, final string, applied map[*request]int) error {
	all = slices.DeleteFunc(slices.Clone(all), func(r *request) bool { return r.outcome == nothing || !slices.Contains(r.keys, key) })
	writers := map[string]*request{}
	for _, r := range all {
		writers[r.token] = r
	}
	startsAt, endsAt := map[int]*request{}, map[int]*request{0: nil}
	for at := 0; at < len(final); {
		token, _, _ := strings.Cut(final[at:], ",")
		r := writers[token+","]
		if r == nil {
			return fmt.Errorf("write %s was applied twice, or although it was refused", token)
		}
		delete(writers, r.token)
		applied[r]++
		p.add(endsAt[at], r)
		startsAt[at] = r
		at += len(r.token)
		endsAt[at] = r
	}
	for _, r := range all {
		if r.outcome != done {
			continue
		}
		length := r.lengths[slices.Index(r.keys, key)]
		switch writer, exists := endsAt[length]; {
		case !exists || r.token != "" && writer != r:
			return fmt.Errorf("the reply shows a value that was lost or never committed: %v", r)
		case r.watched == key && r.watchedLength != length-len(r.token):
			return fmt.Errorf("WATCH missed a write after length %d: %v", r.watchedLength, r)
		case r.token == "":
			p.add(writer, r)
			p.add(r, startsAt[length])
		}
	}
	return nil
}

// linearize fails if r precedes itself, or follows a request that was sent after r's reply.
// The path holds the requests that are being visited.
func (p precedence) linearize(r *request, path []*request) error {
	if p.latest[r] != nil {
		return nil
	}
	if i := slices.Index(path, r); i >= 0 {
		return fmt.Errorf("pipelined requests form a cycle, in which each must follow the next: %v", path[i:])
	}
	latest := r
	for _, earlier := range p.before[r] {
		if err := p.linearize(earlier, append(path, r)); err != nil {
			return err
		}
		if p.latest[earlier].begun > latest.begun {
			latest = p.latest[earlier]
		}
	}
	if p.latest[r] = latest; latest.begun > r.end {
		return fmt.Errorf("not linearizable: %v took effect after %v", r, latest)
	}
	return nil
}

func TestPipelineCheckFindsViolations(t *testing.T) {
	a, b := pipelineKeys[0], pipelineKeys[2]
	on := func(kind requestKind, key, token string, length int) *request {
		return &request{kind: kind, keys: []string{key}, token: token, lengths: []int{length}}
	}
	both := []string{a, b}
	write, seesOnlyB := on(plainRequest, a, "x,", 2), &request{kind: execRequest, keys: both, lengths: []int{0, 2}}
	type history = [][]*request
	for _, c := range []struct {
		name         string
		pipelines    history
		a, b, want   string
		onePartition bool
	}{
		{name: "write overtakes write", pipelines: history{{write, on(plainRequest, b, "y,", 2)}, {seesOnlyB}}, a: "x,", b: "y,", want: "<nil>"},
		{name: "in one partition", pipelines: history{{write, on(plainRequest, b, "y,", 2)}, {seesOnlyB}}, a: "x,", b: "y,", want: "cycle", onePartition: true},
		{name: "script overtakes write", pipelines: history{{write, on(scriptRequest, b, "y,", 2)}, {seesOnlyB}}, a: "x,", b: "y,", want: "cycle"},
		{name: "read overtakes write", pipelines: history{{write, on(plainRequest, a, "", 0)}}, a: "x,", want: "cycle"},
		{name: "stale read", pipelines: history{{write}, {{keys: both, lengths: []int{0, 0}, begun: 1, end: 2}}}, a: "x,", want: "not linearizable"},
		{name: "dirty read", pipelines: history{{seesOnlyB}}, want: "never committed"},
		{name: "lost write", pipelines: history{{write}}, want: "lost"},
		{name: "duplicate", pipelines: history{{write}}, a: "x,x,", want: "twice"},
		{name: "refused write", pipelines: history{{{keys: both, token: "x,", outcome: nothing}}}, a: "x,", b: "x,", want: "refused"},
		{name: "partial write", pipelines: history{{{keys: both, token: "x,", outcome: unknown}}}, a: "x,", want: "lost on 1"},
		{name: "ignored guard", pipelines: history{{write, {keys: both, watched: a, lengths: []int{2, 0}}}}, a: "x,", want: "WATCH"},
	} {
		err := checkPipelineHistory(c.pipelines, map[string]string{a: c.a, b: c.b}, c.onePartition)
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: got %v, want %q", c.name, err, c.want)
		}
	}
}
