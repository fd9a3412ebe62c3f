package chaos

import (
	"encoding/binary"
	"math/rand/v2"
	"strconv"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/multikey"
	"github.com/cachedserver/cached/server/transfer"
)

// Transactions of simulated nodes. They go the way of EXEC and EVAL in package server: a batch
// that runs here, or is described to the node that leads the partition.

// transaction is calls that happen at one instant, if no guard is broken.
type transaction struct {
	db     int
	seed   uint64
	guards []engine.Guard
	calls  [][][]byte
}

func (t *transaction) pack() []byte {
	b := binary.AppendUvarint(nil, uint64(t.db))
	b = binary.AppendUvarint(b, t.seed)
	b = binary.AppendUvarint(b, uint64(len(t.guards)))
	for i := range t.guards {
		b = t.guards[i].Append(b)
	}
	b = binary.AppendUvarint(b, uint64(len(t.calls)))
	for _, args := range t.calls {
		b = binary.AppendUvarint(b, uint64(len(args)))
		for _, arg := range args {
			b = pack.AppendBytes(b, arg)
		}
	}
	return b
}

func unpack(b []byte) *transaction {
	r := pack.Reader{Rest: b}
	t := &transaction{db: int(r.Uvarint()), seed: r.Uvarint()}
	for range r.Uvarint() {
		t.guards = append(t.guards, engine.ReadGuard(&r))
	}
	for range r.Uvarint() {
		args := make([][]byte, r.Uvarint())
		for i := range args {
			args[i] = r.Bytes()
		}
		t.calls = append(t.calls, args)
	}
	return t
}

// runFor runs a transaction for another node.
func (n *simulated) runFor(what []byte, home int, epoch, origin, seq uint64) ([]byte, error) {
	var out protocol.Writer
	b := engine.Batch{Origin: origin, Seq: seq, Home: home, Out: &out}
	n.transact(&b, unpack(what))
	return out.Drain(), b.Err
}

// transact runs a transaction, here or elsewhere.
func (n *simulated) transact(b *engine.Batch, t *transaction) {
	b.DB, b.Now, b.Guards, b.Encode = n.ks.View(), n.clock.Millis(), t.guards, t.pack
	b.DB.Select(t.db)
	b.Queue, b.Caller = t.calls, &engine.Call{Call: command.Call{DB: b.DB, Out: b.Out}}
	if b.Seq == 0 && len(t.guards) == 0 && n.world.tamper == nil && t.seed%4 != 0 && n.log.ProposeAtomic(b.Caller, t.calls) {
		return
	}
	for _, args := range t.calls {
		if string(args[0]) == "SPEND" { // as a script, which names its keys or does not
			if b.All, b.Queue = t.seed%2 == 0, nil; !b.All {
				b.Keys = args[1:3]
			}
			b.Want(args)
			continue
		}
		cmd, err := n.world.table.Resolve(args)
		if err != nil {
			panic(err)
		}
		b.Add(cmd, args)
	}
	b.Body = func(tx *engine.Tx) {
		b.Out.Array(len(t.calls))
		for _, args := range t.calls {
			n.step(tx, b, t, b.Out, args)
		}
		if n.world.tamper != nil {
			for _, args := range n.world.tamper(t.calls) {
				n.step(tx, b, t, new(protocol.Writer), args)
			}
		}
	}
	n.log.Transact(b)
	switch {
	case b.Err != nil:
		b.Out.Error(b.Err)
	case b.Broken && b.Lost:
		b.Out.Error(errGuardLost)
	case b.Broken:
		b.Out.NullArray()
	}
}

// runInParts runs a call whose keys lie in several partitions.
func (n *simulated) runInParts(c *engine.Call, step engine.Step, makeRoom func(valueBytes int64), transfers *transfer.Set) (done bool) {
	if err := n.parts.With(func(r *multikey.Runner) { done = r.RunWithRoom(&c.Call, multikey.Step(step), makeRoom, transfers) }); err != nil {
		panic(err)
	}
	return done
}

// spans tells whether a command is a transaction of its own, since its keys lie in several partitions.
func (n *simulated) spans(words []string) bool {
	args := toArgs(words)
	cmd, err := n.world.table.Resolve(args)
	return err == nil && multikey.Handles(cmd) && n.log.Spans(0, cmd, args)
}

// step runs a call of a transaction.
func (n *simulated) step(tx *engine.Tx, b *engine.Batch, t *transaction, out *protocol.Writer, args [][]byte) {
	run := func(out *protocol.Writer, args ...[]byte) {
		cmd, err := n.world.table.Resolve(args)
		if err != nil {
			panic(err)
		}
		if tx.TouchesOtherKeys(cmd, args) {
			out.Error(protocol.ErrCrossSlot)
			return
		}
		tx.Run(&engine.Call{Call: command.Call{Cmd: cmd, Args: args, DB: b.DB, Now: b.Now, Rand: command.NewRand(t.seed), Settings: plainSettings, Out: out}})
	}
	if string(args[0]) != "SPEND" {
		run(out, args...)
		return
	}
	var balance, unread protocol.Writer
	run(&balance, []byte("GET"), args[1])
	text, _ := balance.Bytes()
	r, err := protocol.NewDecoder(newReader(text)).Read()
	if err != nil {
		panic(err)
	}
	amount, _ := strconv.ParseInt(string(args[3]), 10, 64)
	if number64(string(r.Str)) < amount-overdraft {
		out.Int(0)
		return
	}
	run(&unread, []byte("DECRBY"), args[1], args[3])
	run(&unread, []byte("INCRBY"), args[2], args[3])
	out.Int(1)
}

// visit is a client at a simulated node.
type visit struct {
	w      *world
	node   int
	rnd    *rand.Rand
	guards []engine.Guard
	of     *simulated // has taken the guards
}

func (v *visit) watch(db int, keys []string) outcome {
	v.forget()
	if len(keys) == 0 {
		return done
	}
	_, o := v.w.at(v.node, func(n *simulated, out *protocol.Writer) {
		view := n.ks.View()
		view.Select(db)
		v.of = n
		for _, key := range keys {
			g, err := n.log.Watch(view, n.clock.Millis(), []byte(key))
			if err != nil {
				out.Error(err)
				return
			}
			v.guards = append(v.guards, g)
		}
		out.OK()
	})
	if o != done {
		v.forget()
		return nothing
	}
	return done
}

// forget gives the guards back, if their node still runs.
func (v *visit) forget() {
	if n := v.of; n != nil {
		v.w.ask(v.node, func(now *simulated, _ *protocol.Writer) {
			if now == n {
				n.log.Unwatch(v.guards)
			}
		})
	}
	v.guards, v.of = nil, nil
}

func (v *visit) act(db int, calls [][]string, exec bool) ([]protocol.Reply, outcome) {
	together := exec || calls[0][0] == "SPEND"
	if v.guards != nil && v.w.node(v.node) != v.of {
		return nil, nothing // the connection is lost
	}
	r, o := v.w.at(v.node, func(n *simulated, out *protocol.Writer) {
		if together = together || n.spans(calls[0]); !together {
			n.call(out, db, v.rnd.Uint64(), calls[0])
			return
		}
		t := &transaction{db: db, seed: v.rnd.Uint64(), guards: v.guards}
		for _, words := range calls {
			t.calls = append(t.calls, toArgs(words))
		}
		n.transact(&engine.Batch{Out: out}, t)
	})
	if exec {
		v.forget()
	}
	if !together || o == wrong {
		return []protocol.Reply{r}, o
	}
	return r.Elems, o
}
