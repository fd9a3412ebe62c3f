package fsm_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/fsm"
	"github.com/cachedserver/cached/server/shard/marks"
	"github.com/cachedserver/cached/server/shard/wire"
	"github.com/cachedserver/cached/server/store"
)

// node is a machine with constant facts about its cluster.
type node struct {
	*fsm.Machine
	state []byte // of the last checkpoint
}

func (*node) ClusterNumber() uint64        { return 1 }
func (*node) Epoch(int) uint64             { return 1 }
func (*node) Origin() uint64               { return 1 }
func (*node) Stamp(p uint64) uint64        { return p }
func (*node) Colocation() *meta.Colocation { return new(meta.Colocation) }

func (n *node) Observe(c fsm.Change) {
	n.state = c.Checkpoint.State
	c.Checkpoint.Snapshot.Close()
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newNode(t *testing.T) *node {
	table, err := command.NewTable(command.Data())
	check(t, err)
	keys, err := store.Open(store.Options{Partitions: 1, Seed: 7})
	check(t, err)
	t.Cleanup(func() { keys.Close() })
	n, e, settings := new(node), engine.New(keys, func(p engine.HandlerPanic) { panic(p) }), &command.Settings{MaxString: 1 << 20}
	limits := settings.Packing() // a snapshot is loaded without defaults
	settings.Set, settings.List = limits.Set, limits.List
	shared := &fsm.Node{Engine: e, Table: table, Settings: func() *command.Settings { return settings }, Cluster: n}
	n.Machine = fsm.NewMachine(shared, 0, marks.NewStates(e, table, n)[0], func(int64) {})
	n.Observers().Add(fsm.Checkpointed, n)
	return n
}

// apply commits an entry with at most one batch, and returns the answer of that batch.
func (n *node) apply(raw []byte) []byte {
	e, replies := wire.MustReadEntry(raw), make([]fsm.Reply, 1)
	n.Apply(&e, replies)
	n.Advance(&e)
	return replies[0].Answer
}

// logged is an entry with the batch and the answer that the leader has seen.
type logged struct {
	raw, answer []byte
	batch       *wire.Batch
}

// history runs the same log on three machines. The leader runs every write ahead, the follower applies it, and the
// third machine is replaced by its own snapshot before every entry.
type history struct {
	t                          *testing.T
	leader, follower, restored *node
	ahead                      *fsm.Speculation
	pending                    []logged
	now                        int64
	entries                    uint64
}

var txID = wire.TxID{Number: 7}

func newHistory(t *testing.T) *history {
	return &history{t: t, leader: newNode(t), follower: newNode(t), restored: newNode(t), now: 1_000_000}
}

func (h *history) head(kind uint8) wire.Entry {
	h.entries++
	return wire.Entry{Version: protocol.LatestEntryVersion, Kind: kind, Epoch: 1, Now: h.now, Seed: h.entries, Limits: wire.Limits{MaxString: 1 << 20}}
}

func (h *history) entry(kind uint8, body []byte) []byte {
	e := h.head(kind)
	return append(e.AppendHead(nil), body...)
}

func batchOf(seq uint64, lines ...string) *wire.Batch {
	b := &wire.Batch{Origin: 1, Seq: seq, Flags: wire.FlagWrites}
	for _, line := range lines {
		b.Add(bytes.Fields([]byte(line)))
	}
	return b
}

// step performs one line of a history, and returns the leader's reply:
//
//	plain SEQ COMMAND          logs the command
//	run SEQ COMMAND            logs its effects
//	commit                     commits the pending entries
//	lose                       commits all but the last, which is rolled back
//	prepare SEQ COMMAND        commits a prepare entry; finish must follow
//	finish commit|abort|early  commits the outcome; early uses CommitPrepared first
//	wait MS, retime MS         lets time pass, or corrects it
func (h *history) step(line string) string {
	verb, rest, _ := strings.Cut(line, " ")
	word, call, _ := strings.Cut(rest, " ")
	n, _ := strconv.ParseInt(word, 10, 64)
	switch verb {
	case "plain", "run", "prepare":
		answer := pack.Reader{Rest: h.write(verb, batchOf(fsm.HeldSeq|uint64(n), call))}
		return strings.Join(strings.Fields(answer.Text()), " ")
	case "commit":
		h.commit(len(h.pending))
	case "lose":
		h.commit(max(len(h.pending)-1, 0))
	case "finish":
		h.finish(word)
	case "wait":
		h.now += n
	case "retime":
		h.commit(len(h.pending))
		h.now += n
		h.applyAll(h.entry(wire.KindRetime, binary.AppendVarint(nil, n)))
	default:
		h.t.Fatalf("unknown step %q", line)
	}
	return ""
}

func (h *history) write(verb string, b *wire.Batch) []byte {
	if verb == "prepare" {
		h.commit(len(h.pending))
	}
	if h.ahead == nil {
		s := h.leader.Speculate()
		h.ahead = &s
	}
	x := logged{batch: b}
	if verb == "plain" {
		x.raw = h.entry(wire.KindBatches, b.Append(nil))
		e, replies := wire.MustReadEntry(x.raw), make([]fsm.Reply, 1)
		h.ahead.Apply(&e, replies)
		x.answer = replies[0].Answer
	} else if answer, known := h.ahead.Lookup(b); known {
		return answer
	} else {
		d := h.ahead.Draft(h.head(wire.KindEffects), nil, 0)
		defer d.End()
		d.HoldStripes(true)
		x.answer, _ = d.Run(b, 0, nil)
		d.HoldStripes(false)
		if verb == "prepare" {
			d.SetKind(wire.KindPrepare, binary.AppendUvarint(txID.Append(nil), 0))
		}
		d.AddAnswer(b.ID(), x.answer, command.MaxRetriedReply)
		x.raw = d.Seal(h.entries)
	}
	h.pending = append(h.pending, x)
	return x.answer
}

// commit ends the speculation after its first n entries.
func (h *history) commit(n int) {
	if h.ahead == nil {
		return
	}
	if n == 0 || n < len(h.pending) {
		check(h.t, h.ahead.RollBack(n))
	} else {
		e := wire.MustReadEntry(h.pending[n-1].raw)
		h.ahead.Adopt(&e)
		h.ahead.Close(false)
	}
	for _, x := range h.pending[:n] {
		e := wire.MustReadEntry(x.raw)
		h.leader.Advance(&e)
		h.replicate(x)
	}
	h.ahead, h.pending = nil, nil
	h.compare()
}

func (h *history) finish(outcome string) {
	prepare := wire.MustReadEntry(h.pending[0].raw)
	h.ahead.Adopt(&prepare)
	h.leader.Advance(&prepare)
	h.replicate(logged{raw: prepare.Raw})
	finish := h.entry(wire.KindFinish, pack.AppendFlag(txID.Append(nil), outcome != "abort"))
	switch outcome {
	case "abort":
		check(h.t, h.ahead.RollBack(0))
	case "early":
		h.leader.CommitPrepared()
		h.ahead.Close(false)
	}
	if h.applyAll(finish); outcome == "commit" {
		h.ahead.Close(false)
	}
	h.ahead, h.pending = nil, nil
	h.compare()
}

func (h *history) applyAll(raw []byte) {
	h.replicate(logged{raw: raw, answer: h.leader.apply(raw)})
}

// replicate applies an entry on the other machines, which must get the leader's answer.
func (h *history) replicate(x logged) {
	snapshot, err := h.restored.Snapshot()
	check(h.t, err)
	var data bytes.Buffer
	_, err = snapshot.WriteTo(&data)
	check(h.t, err)
	snapshot.Close()
	h.restored.Reset()
	check(h.t, h.restored.Restore(&data, store.KeyAges{}))

	for name, n := range map[string]*node{"follower": h.follower, "restored machine": h.restored} {
		answer := n.apply(x.raw)
		if wire.MustReadEntry(x.raw).Kind == wire.KindEffects {
			s := n.Speculate()
			answer, _ = s.Lookup(x.batch)
			s.Close(false)
		}
		if !bytes.Equal(answer, x.answer) {
			h.t.Fatalf("the %s answers %q, and the leader %q", name, answer, x.answer)
		}
	}
}

// compare checks the digest of all machines: their keys and deadlines, and the state in their checkpoints.
func (h *history) compare() {
	reads := batchOf(0, "DBSIZE", "GET a", "GET b", "SORT s", "LRANGE l 0 -1", "PEXPIRETIME a", "PEXPIRETIME b", "PEXPIRETIME s")
	h.applyAll(h.entry(wire.KindBatches, batchOf(0, "TOUCH a b s l").Append(nil))) // deletes the expired keys
	h.applyAll(h.entry(wire.KindBatches, reads.Append(nil)))
	h.applyAll(h.entry(wire.KindDigest, binary.LittleEndian.AppendUint64(pack.AppendBytes(nil, "A"), h.entries)))
	if want := h.leader.state; len(want) == 0 || !bytes.Equal(h.follower.state, want) || !bytes.Equal(h.restored.state, want) {
		h.t.Fatal("the checkpoints differ")
	}
}

// TestHistoriesFromFiles runs lines of the form "STEP => REPLY". An error reply is compared by its code.
func TestHistoriesFromFiles(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no histories: %v", err)
	}
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			text, err := os.ReadFile(file)
			check(t, err)
			h := newHistory(t)
			for i, line := range strings.Split(string(text), "\n") {
				if line == "" || line[0] == '#' {
					continue
				}
				step, want, _ := strings.Cut(line, " => ")
				got := h.step(step)
				if strings.HasPrefix(got, "-") {
					got, _, _ = strings.Cut(got, " ")
				}
				if got != want {
					t.Fatalf("line %d: %s replies %q, want %q", i+1, step, got, want)
				}
			}
			h.step("commit")
		})
	}
}

func TestSeededHistoriesAgreeOnAllPaths(t *testing.T) {
	plain := []string{"INCRBY a %d", "APPEND b %d", "SET a 1 PX 1%d", "SADD s %d 11 12", "RPUSH l %d", "LPOP l %d", "PEXPIRE s 5%d", "SETRANGE b 200%d x", "GETRANGE b %d -1"}
	chosen := append([]string{"SPOP s %d", "SPOP s %d"}, plain...)
	for seed := range uint64(12) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			h, rnd := newHistory(t), rand.New(rand.NewPCG(seed, 0))
			pick := func(list ...string) string { return list[rnd.IntN(len(list))] }
			for seq := 1; seq <= 60; seq++ {
				retry, n := max(seq-rnd.IntN(2)*rnd.IntN(8), 1), rnd.IntN(10)
				switch verb := pick("plain", "plain", "plain", "run", "run", "run", "commit", "lose", "prepare", "wait", "retime"); verb {
				case "plain":
					h.step(fmt.Sprintf("plain %d "+pick(plain...), retry, n))
				case "run":
					h.step(fmt.Sprintf("run %d "+pick(chosen...), retry, n))
				case "prepare":
					h.step(fmt.Sprintf("prepare %d "+pick(chosen...), seq, n))
					h.step("finish " + pick("commit", "abort", "early"))
				case "retime":
					h.step(fmt.Sprint("retime ", 1000*(n-5)))
				default:
					h.step(fmt.Sprint(verb, " ", 5*n))
				}
			}
			h.step("commit")
		})
	}
}
