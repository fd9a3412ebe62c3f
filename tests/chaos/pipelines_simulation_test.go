package chaos

import (
	"math/rand/v2"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
)

// maybePipeline replaces a share of a client's requests with pipelines, and reports whether it sent one.
func (w *world) maybePipeline(node int, rnd *rand.Rand, client, seq int) bool {
	if !w.pipelining || rnd.IntN(10) > 0 {
		return false
	}
	w.notes.playPipeline(&visit{w: w, node: node, rnd: rnd}, rnd, client, seq)
	return true
}

func (v *visit) send(pipeline []*request) {
	defer v.forget()
	if v.guards != nil && v.w.node(v.node) != v.of {
		return // the connection is lost
	}
	began := time.Now()
	replies, o := v.w.at(v.node, func(n *simulated, out *protocol.Writer) {
		out.Array(len(pipeline))
		for rest := pipeline; len(rest) > 0 && !n.isDead(); {
			rest = rest[v.submit(n, out, rest):]
		}
	})
	for i, r := range pipeline {
		if r.outcome = o; o != done {
			continue
		}
		reply := replies.Elems[i]
		r.setReply(reply, judge(reply, nil))
		if v.w.timedOutForMemory(reply, time.Since(began)) {
			r.outcome = nothing
		} else if r.outcome == wrong {
			v.w.t.Errorf("%s: %v: %s", name(v.node), r, reply.Str)
		}
	}
}

// submit runs the first requests of a pipeline, as many as a session submits together, and returns their number.
func (v *visit) submit(n *simulated, out *protocol.Writer, pipeline []*request) (count int) {
	if r := pipeline[0]; r.kind != plainRequest {
		n.transact(&engine.Batch{Out: out}, v.transactionOf(r))
		return 1
	}
	calls := n.log.NewInflight()
	for _, r := range pipeline {
		c := n.prepare(out, 0, 1, toArgs(r.commands()[0]))
		if r.kind != plainRequest {
			break
		}
		if c.Inflight = calls; calls.Taken() > 0 {
			c.Out = calls.Out()
		}
		if count++; c.Cmd.Is(command.Write) {
			n.log.Propose(c)
		} else {
			n.log.Read(c)
		}
	}
	n.complete(calls, out)
	return count
}

func (v *visit) transactionOf(r *request) *transaction {
	t := new(transaction) // with seed 0, the leader runs it like a script
	if r.kind == execRequest {
		t.seed = v.rnd.Uint64()
	}
	if r.watched != "" {
		t.guards = v.guards
	}
	for _, words := range r.commands() {
		t.calls = append(t.calls, toArgs(words))
	}
	return t
}

// complete submits the collected calls and waits for their replies.
func (n *simulated) complete(calls engine.Inflight, out *protocol.Writer) {
	answered := make(chan struct{})
	calls.Submit(func() { close(answered) })
	n.log.Flush()
	<-answered
	calls.Complete(out, func(int, *protocol.Writer, int) {})
}
