package chaos

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/cachedserver/cached/protocol"
)

// The pipeline workload sends plain commands, scripts and transactions together on one connection.
// Each write appends a unique token to a string, and each command returns the string's length.

// pipelineKeys are three pairs of keys. Each pair has its own partition if there are at least four.
var pipelineKeys = []string{"seq:{a}0", "seq:{a}1", "seq:{b}0", "seq:{b}1", "seq:{c}0", "seq:{c}1"}

type requestKind string

const (
	plainRequest  requestKind = "plain"
	scriptRequest requestKind = "script"
	execRequest   requestKind = "EXEC"
)

// request is an atomic element of a pipeline.
type request struct {
	kind  requestKind
	keys  []string
	token string // appended to each key; "" for a read

	watched       string // the key that guards an EXEC, or ""
	watchedLength int    // as read after WATCH

	outcome    outcome
	lengths    []int // the reply for each key
	begun, end time.Duration
}

func (r *request) String() string {
	return fmt.Sprintf("%s %q on %v -> %v (%s to %s)", r.kind, r.token, r.keys, r.lengths, r.begun, r.end)
}

func (r *request) commands() (commands [][]string) {
	for _, key := range r.keys {
		if r.token == "" {
			commands = append(commands, []string{"STRLEN", key})
		} else {
			commands = append(commands, []string{"APPEND", key, r.token})
		}
	}
	return commands
}

// setReply records the result. The caller reports errors for which o is wrong.
func (r *request) setReply(reply protocol.Reply, o outcome) {
	switch r.outcome = o; {
	case o != done:
	case r.watched != "" && len(reply.Elems) == 0:
		r.outcome = nothing
	case r.kind == plainRequest:
		r.lengths = []int{int(reply.Int)}
	default:
		for _, e := range reply.Elems {
			r.lengths = append(r.lengths, int(e.Int))
		}
	}
}

// pipelineStage is a connection that can send a pipeline in database 0.
type pipelineStage interface {
	stage
	// send calls setReply on each request.
	send(pipeline []*request)
}

// randomPipeline returns requests for one key, for one partition, or for several. The id must be unique.
func randomPipeline(rnd *rand.Rand, id string) (pipeline []*request) {
	pair := pipelineKeys[2*rnd.IntN(3):][:2]
	keys := [][]string{pair[:1], pair, pipelineKeys, pipelineKeys}[rnd.IntN(4)]
	kinds := []requestKind{plainRequest, plainRequest, scriptRequest, scriptRequest, execRequest}
	for i := range 2 + rnd.IntN(7) {
		r := &request{kind: kinds[rnd.IntN(len(kinds))], keys: pick(rnd, keys, 1), outcome: nothing}
		if r.kind != plainRequest && rnd.IntN(3) == 0 {
			r.keys = pick(rnd, keys, min(2, len(keys)))
		}
		if rnd.IntN(3) > 0 {
			r.token = fmt.Sprint(id, ".", i, ",")
		}
		pipeline = append(pipeline, r)
	}
	return pipeline
}

// playPipeline sends and records a random pipeline. Half of the time, WATCH guards its first EXEC.
func (n *notes) playPipeline(s pipelineStage, rnd *rand.Rand, client, seq int) {
	pipeline := randomPipeline(rnd, fmt.Sprint(client, ".", seq))
	i := slices.IndexFunc(pipeline, func(r *request) bool { return r.kind == execRequest })
	if i >= 0 && rnd.IntN(2) == 0 && !pipeline[i].guard(s) {
		s.watch(0, nil)
		return
	}
	begun := n.now()
	s.send(pipeline)
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, r := range pipeline {
		if r.begun, r.end = begun, n.now(); r.outcome == unknown {
			r.end = never
		}
		n.counts[r.outcome]++
	}
	n.pipelines = append(n.pipelines, pipeline)
}

// guard watches and reads the first key, and reports whether both succeeded.
func (r *request) guard(s stage) bool {
	if s.watch(0, r.keys[:1]) != done {
		return false
	}
	replies, o := s.act(0, [][]string{{"STRLEN", r.keys[0]}}, false)
	if o == done {
		r.watched, r.watchedLength = r.keys[0], int(replies[0].Int)
	}
	return o == done
}

// checkPipelines reads all keys at one instant, after the clients have stopped, and checks the history.
func (n *notes) checkPipelines(s stage, onePartition bool) error {
	if len(n.pipelines) == 0 {
		return nil
	}
	for range 100 {
		if replies, o := s.act(0, [][]string{append([]string{"MGET"}, pipelineKeys...)}, true); o == done {
			final := map[string]string{}
			for i, value := range replies[0].Elems {
				final[pipelineKeys[i]] = string(value.Str)
			}
			return checkPipelineHistory(n.pipelines, final, onePartition)
		}
		time.Sleep(100 * time.Millisecond)
	}
	return fmt.Errorf("%v cannot be read at the end", pipelineKeys)
}
