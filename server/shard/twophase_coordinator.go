package shard

import (
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/protocol/pack"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/shard/host"
	"github.com/cachedserver/cached/server/shard/scatter"
	"github.com/cachedserver/cached/server/shard/wire"
	"github.com/cachedserver/cached/server/transfer"
)

// coordinator runs a cross-partition transaction during its turn in the home partition. Only the goroutine
// that runs the transaction uses it.
type coordinator struct {
	log    *Log
	id     wire.TxID
	batch  *engine.Batch
	turn   *exclusiveRun    // in the home
	others []int            // partitions to lock in addition to the home, ascending
	guards [][]engine.Guard // of the keys in each of others
	group  []*batch         // the transactions that are run together, if there are several; see twophase_group.go

	guarded      bool // the transaction has guards
	copyDiffered bool // see confirmReads

	planned  map[int][]plannedCall // by partition, the calls sent with the first message, or nil
	held     []*heldPartition      // in the order of their locks
	prepared []int                 // the partitions that have logged their effects
	missing  int                   // a lower partition that was needed later and was taken, or -1
	err      error                 // a failure that allows a retry
	refusal  error                 // a permanent failure

	transfers *transfer.Set // of the transaction that is running; nil until all members support them

	homeWrites keySet // the keys that the planned calls may change in the home
	written    writtenPartitions
	trips      roundTrips

	localGroup
}

// heldPartition is another partition that a transaction has locked.
type heldPartition struct {
	p     int
	ended bool // its run has ended, and any changes are prepared
	free  bool // it had no changes and is unlocked again

	waiters bool         // its local run has blocked clients to serve
	local   *participant // nil if another node leads it

	prefetched prefetchedKeys
	deletes    deferredDeletes
	memory     int64 // engine.Tx.Memory as last reported
}

// coordinate returns a coordinator for a transaction whose home this node leads. The guards of keys in
// other partitions are checked by their leaders.
func (l *Log) coordinate(x *exclusiveRun, home int, others []int) *coordinator {
	t, local := x.batch, l.leadsAll(others)
	x.eager = local && (t.HasWrites || t.Needs > 0) && l.host.Supports(meta.FeatureRelease7)
	co := &coordinator{log: l, id: l.parts[home].beginTx(x.eager), batch: t, turn: x, others: others, missing: -1,
		guards: make([][]engine.Guard, len(others)), guarded: len(t.Guards) > 0}
	var mine []engine.Guard
	for _, g := range t.Guards {
		if i := slices.Index(others, l.host.Layout().Of(g.Key)); i >= 0 {
			co.guards[i] = append(co.guards[i], g)
		} else {
			mine = append(mine, g)
		}
	}
	t.Guards, t.Remote, t.NextRemoteStep = mine, co.run, co.serveWaiters
	if co.local = local; !local {
		co.plan()
	}
	if t.LockLazily {
		co.others, co.guards = nil, nil
	}
	t.RemoteMemory, t.Attempt.OnShortage = 0, co.onShortage()
	if l.mayFindKeys(t) {
		t.Within = func([]byte) bool { return true }
		t.AllowWide = l.allowsWide()
	}
	return co
}

// lockBelow locks the partitions below the home, before the transaction has its turn in the home.
func (co *coordinator) lockBelow() bool {
	return co.lockAll(func(p int) bool { return p < co.id.Home })
}

// lock locks the partitions above the home. It returns false if the transaction must not run.
func (co *coordinator) lock() bool {
	if !co.checkHomeTime() {
		return false
	}
	return len(co.group) > 0 && len(co.others) > 1 && co.tryAll() || co.lockAll(func(p int) bool { return p > co.id.Home })
}

// checkHomeTime fails the attempt and returns false if the home awaits a retime entry.
func (co *coordinator) checkHomeTime() bool {
	if co.id.HasHome() && co.log.parts[co.id.Home].awaitsRetime() {
		co.err = host.ErrNotLogged
		return false
	}
	return true
}

func (co *coordinator) lockAll(which func(p int) bool) bool {
	for i, p := range co.others {
		if which(p) && !co.joinDeclared(p, co.guards[i]) {
			return false
		}
	}
	return true
}

// join asks the leader of a partition to lock it for the transaction and to run the given calls.
func (co *coordinator) join(p int, guards []engine.Guard, how wire.TxOp, calls []plannedCall) bool {
	what := wire.TxJoin | how
	stay := false
	if co.planned != nil {
		if p > co.id.Home && p == co.others[len(co.others)-1] { // all locks are held then
			what |= wire.TxPrepare
			co.hidePlannedWrites()
			stay = co.mustStayLocked(p)
		}
	}
	if len(calls) > 0 || stay {
		what |= wire.TxCalls
	}
	for needs := co.needsIn(p); ; needs = 0 {
		body := co.joinText(what, p, needs, guards, calls)
		if stay {
			body = stayLockedCall.Append(body)
		}
		h := &heldPartition{p: p, ended: what&wire.TxPrepare != 0}
		co.held = append(co.held, h)
		status, d := co.askWithUsage(h, body)
		if status == wire.TxDone {
			h.free = d.Byte() == 0 && h.ended
			readPlanned(calls, &d)
			if !h.ended {
				h.local = co.log.participants.find(co.id, p)
			}
			return !co.failed()
		}
		if status == wire.TxFull && len(co.group) > 0 { // a smaller transaction of the group may still fit
			co.err = host.ErrNotLogged
		}
		if status != wire.TxFull || needs == 0 || len(co.group) > 0 {
			return false // it stays in held and gets the outcome, because its reply may have been lost
		}
		co.held, co.closed = co.held[:len(co.held)-1], true
		if err := co.batch.OutOfMemory(); err != nil {
			co.refusal = err
			return false
		}
	}
}

// needsIn returns the memory to reserve in partition p. A wide transaction reserves it only at home
// and where it names keys. It would otherwise evict once per partition, and its own locks would
// leave nothing to evict.
func (co *coordinator) needsIn(p int) int64 {
	t := co.batch
	if t.Wide && !slices.ContainsFunc(t.Keys, func(key []byte) bool { return co.log.host.Layout().Of(key) == p }) {
		return 0
	}
	if co.turn.open != nil && co.log.host.SameReplicas(co.id.Home, p) {
		return 0 // the home has admitted it for the same nodes
	}
	if t.Needs > maxTogetherBytes && co.planned != nil {
		var share engine.Batch
		for _, x := range co.planned[p] {
			share.Want(x.call.Args)
		}
		return share.Needs
	}
	return max(t.Needs, co.needs())
}

// joinText encodes a wire.TxJoin message.
func (co *coordinator) joinText(what wire.TxOp, p int, needs int64, guards []engine.Guard, calls []plannedCall) []byte {
	body := binary.AppendUvarint(wire.TxHead(what, co.id, p), uint64(needs))
	body = binary.AppendUvarint(body, uint64(len(guards)))
	for i := range guards {
		body = guards[i].Append(body)
	}
	size := 0
	for _, x := range calls {
		size += x.call.Size()
	}
	body = slices.Grow(body, size)
	for _, x := range calls {
		body = x.call.Append(body)
	}
	return body
}

// ask sends a message to the leader of a partition, and waits for its answer.
func (co *coordinator) ask(p int, body []byte) (wire.TxStatus, pack.Reader) {
	var answer []byte
	var err error
	co.trips.count++
	if !co.turn.yield(func() { answer, err = co.log.askTx(p, body) }) {
		co.lose()
		return wire.TxMoved, pack.Reader{}
	}
	d := pack.Reader{Rest: answer}
	status := wire.TxMoved
	if err == nil && len(answer) > 0 {
		status = wire.TxStatus(d.Byte())
	}
	switch status {
	case wire.TxDone, wire.TxFull:
	case wire.TxBroken:
		co.batch.Broken = true
	case wire.TxBusy:
		co.err = protocol.ErrBusy
	case wire.TxRefused:
		co.refusal = protocol.Error(d.Rest)
	default:
		co.err = host.ErrNotLogged
	}
	return status, d
}

// askTx sends a message of a transaction to the node that leads a partition, and waits.
func (l *Log) askTx(p int, body []byte) ([]byte, error) {
	answered := l.sendTx(p, body)
	late := time.NewTimer(l.host.Timeout())
	defer late.Stop()
	select {
	case answer := <-answered:
		return answer, nil
	case <-late.C: // others wait for the partitions that are locked
		return nil, host.ErrNotLogged
	}
}

// sendTx sends a message to the leader of a partition. The answer is empty after an error.
func (l *Log) sendTx(p int, body []byte) <-chan []byte {
	answered := make(chan []byte, 2)
	if l.leaders.Leads(p) {
		l.handleTx(body, func(b []byte) { answered <- b })
		return answered
	}
	return l.leaders.Ask(p, host.CallTx, body, l.host.Deadline())
}

// collectPrepares asks all open participants to prepare, and returns the answers that arrive in time.
func (co *coordinator) collectPrepares() [][]byte {
	answers, pending := make([][]byte, len(co.held)), make([]<-chan []byte, len(co.held))
	dependent := co.dependsOnUncommitted()
	for i, h := range co.held {
		if !h.ended {
			pending[i] = co.log.sendTx(h.p, co.prepareMessage(h, dependent))
		}
	}
	late := time.NewTimer(co.log.host.Timeout())
	defer late.Stop()
	for i, answered := range pending {
		if answered == nil {
			continue
		}
		select {
		case answers[i] = <-answered:
		case <-late.C:
			return answers
		}
	}
	return answers
}

// run runs a call in the partitions of its keys. It returns false if the caller must run it in the home.
func (co *coordinator) run(tx *engine.Tx, c *engine.Call) (ran bool) {
	l := co.log
	co.pauseHome()
	co.limitRoundTrips()
	co.checkOverdraft(&c.Budget)
	if co.failed() { // the home may not be locked any more
		c.Out.Error(host.ErrDown)
		return true
	}
	co.noteWrites(c.Cmd, c.Args)
	direct := false // the handler has counted its own reply
	defer func(mark int) {
		if ran && !direct {
			c.CountReply(mark)
		}
	}(c.Out.Mark())
	if c.Cmd.Is(command.AllKeys) {
		co.runOnKeyspace(tx, c)
		return true
	}
	c.Keys = c.Cmd.KeysOf(c.Args, c.Keys[:0])
	if len(c.Keys) == 0 {
		return false
	}
	p := l.host.Layout().Of(c.Keys[0])
	if c.Cmd.Apart != nil && c.Cmd.Apart(c.Args) != nil || !l.host.Layout().AllIn(p, c.Keys[1:]) {
		if direct = co.readInPlace(tx, c); !direct {
			co.runApart(tx, c)
		}
		return true
	}
	if p == co.id.Home {
		return false
	}
	if co.deferDelete(p, c) {
		c.Changes = 1
		c.Out.Int(1)
		return true
	}
	if h := co.localFor(p); h != nil {
		direct = true
		co.runLocal(h, c)
		return true
	}
	changes, reply := 0, co.readPrefetched(p, c)
	if reply == nil {
		changes, reply = co.call(p, l.callOf(c, c.Args))
		wire.AdoptBuffer(c.Out, reply)
	}
	c.Changes = changes
	wire.RelayReply(c.Out, reply)
	return true
}

// runApart runs a call whose keys lie in several partitions.
func (co *coordinator) runApart(tx *engine.Tx, c *engine.Call) {
	l := co.log
	if scatter.Splits(c.Cmd) {
		if g, args := scatter.Split(l.host.Layout(), c.Cmd, c.Args, c.Cmd.Is(command.Write)); g != nil {
			c.Changes = 0
			for at := range g.Parts {
				part := &g.Parts[at]
				changes, reply := co.runIn(tx, part.Partition, l.callOf(c, args[at]))
				part.Reply = reply
				c.Changes += changes
			}
			g.Write(c.Out)
		} else {
			c.Out.Error(protocol.WrongArity(c.Cmd.FullName())) // a key has no value
		}
		return
	}
	if l.o.Steps != nil && l.o.Steps(c, co.stepOf(tx, c), co.copyReserver(c), co.transfers) {
		return
	}
	c.Out.Error(host.SeveralSlots(protocol.ErrCrossSlot, true))
}

// stepOf returns the function that runs the steps of a command, each in the partition of its first key.
func (co *coordinator) stepOf(tx *engine.Tx, c *engine.Call) engine.Step {
	l := co.log
	return func(db int, args ...[]byte) []byte {
		if tx.Attempt().Unwound() {
			return wire.ErrorReply(protocol.ErrOOM)
		}
		x := l.callOf(c, args)
		x.DB = db
		cmd, err := l.resolveStep(args)
		if err != nil {
			return wire.ErrorReply(protocol.UnknownCommand(args))
		}
		if cmd.Name == command.TagsSinceName {
			return co.tagsSince(tx, x)
		}
		keys := cmd.KeysOf(args, nil)
		if len(keys) == 0 {
			return wire.ErrorReply(protocol.ErrCrossSlot)
		}
		var changes int
		var reply []byte
		if p := l.host.Layout().Of(keys[0]); !l.host.Layout().AllIn(p, keys[1:]) {
			changes, reply = co.storeInPlace(tx, l.host.Layout().OfKeys(keys), p, x)
		} else {
			changes, reply = co.runIn(tx, p, x)
		}
		c.Changes += changes
		return reply
	}
}

// runIn runs a call in the partition of its keys, at home or elsewhere.
func (co *coordinator) runIn(tx *engine.Tx, p int, x wire.TxCall) (changes int, reply []byte) {
	if p != co.id.Home || co.failed() {
		return co.call(p, x)
	}
	db := co.batch.DB.Index()
	defer co.batch.DB.Select(db)
	d := pack.Reader{Rest: co.log.runTxCall(tx.RunHere, co.batch, x, nil)}
	return int(d.Uvarint()), d.Bytes()
}

// call runs a call in a partition other than the home. If that fails, the whole transaction aborts.
func (co *coordinator) call(p int, x wire.TxCall) (changes int, reply []byte) {
	if h := co.localFor(p); h != nil {
		return co.callLocal(h, x)
	}
	if co.failed() {
		return 0, wire.ErrorReply(host.ErrDown)
	}
	if !co.holds(p) {
		first := []plannedCall{{call: x}}
		if !co.reach(p, first) {
			return 0, wire.ErrorReply(host.ErrDown)
		}
		return first[0].changes, first[0].reply
	}
	if co.planned != nil {
		return co.takePlanned(p, x.Args)
	}
	co.log.host.CollectBeforeApply(x.Longest())
	d, ok := co.send(co.heldAs(p), &x)
	if !ok {
		return 0, wire.ErrorReply(host.ErrDown)
	}
	return int(d.Uvarint()), d.Bytes()
}

// reach locks a partition at the transaction's first call there. To avoid deadlock, it waits only briefly
// for a partition below one that is already locked, or while it holds the variables of the function libraries.
func (co *coordinator) reach(p int, first []plannedCall) bool {
	highest := co.id.Home
	for _, h := range co.held {
		highest = max(highest, h.p)
	}
	if p > highest && !co.batch.Attempt.HoldsResource() {
		return co.join(p, nil, 0, first)
	}
	if co.join(p, nil, wire.TxTry, first) {
		return true
	}
	if errors.Is(co.err, host.ErrNotLogged) && !co.batch.Cut {
		co.missing = p
	}
	return false
}

// holds reports whether the transaction has locked a partition other than the home.
func (co *coordinator) holds(p int) bool { return co.heldAs(p) != nil }

// heldAs returns the state of a locked partition other than the home, or nil.
func (co *coordinator) heldAs(p int) *heldPartition {
	if i := slices.IndexFunc(co.held, func(h *heldPartition) bool { return h.p == p }); i >= 0 {
		return co.held[i]
	}
	return nil
}

// lose records that the home is no longer locked, so nothing more may run there.
func (co *coordinator) lose() { co.err, co.batch.Cut = host.ErrNotLogged, true }

// failed reports whether the transaction must abort.
func (co *coordinator) failed() bool { return co.err != nil || co.refusal != nil || co.batch.Broken }

// prepare asks the other partitions to log their effects. It returns false if the transaction must abort.
func (co *coordinator) prepare() bool {
	t := co.batch
	if co.failed() || t.Cut || t.TooLong > 0 || t.Err != nil || !co.checkHomeTime() || !co.sendDeferred() {
		return false
	}
	for _, left := range co.planned { // order: any is too much
		if len(left) > 0 && !t.Broken {
			co.err = host.ErrNotLogged // a call was refused here after its partition had run it
			return false
		}
	}
	answers := make([][]byte, len(co.held))
	wait := slices.ContainsFunc(co.held, func(h *heldPartition) bool { return !h.ended })
	if wait && !co.turn.yield(func() { answers = co.collectPrepares() }) {
		co.lose()
		return false
	}
	for i, h := range co.held {
		switch answer := answers[i]; {
		case h.ended:
		case len(answer) > 1 && wire.TxStatus(answer[0]) == wire.TxDone:
			if h.free = answer[1] == 0; !co.confirmReads(h, &pack.Reader{Rest: answer[2:]}) {
				return false
			}
		case len(answer) > 1 && wire.TxStatus(answer[0]) == wire.TxRefused:
			co.refusal = protocol.Error(answer[1:])
			return false
		default:
			co.err = host.ErrNotLogged
			return false
		}
		if !h.free {
			co.prepared = append(co.prepared, h.p)
		}
	}
	return true
}

// decision returns the start of the body of the decide entry. It returns nil if no other partition has
// prepared, because an ordinary entry is then enough.
func (co *coordinator) decision() []byte {
	if len(co.prepared) == 0 {
		return nil
	}
	b := binary.AppendUvarint(co.id.Append(nil), uint64(len(co.prepared)))
	for _, p := range co.prepared {
		b = binary.AppendUvarint(b, uint64(p))
	}
	return b
}

// conclude sends the outcome in the home to the other partitions, and returns the error for the caller.
func (co *coordinator) conclude(err error) error {
	l := co.log
	l.demand.CountLinks(lockedPartitions(co.id.Home, co.held), max(len(co.group), 1))
	if err == nil || errors.Is(err, host.ErrNotLogged) || co.failed() || len(co.prepared) == 0 { // otherwise the prepared partitions ask
		l.parts[co.id.Home].decidedTx(co.id)
		for _, h := range co.held {
			what := wire.TxAbort
			if err == nil && slices.Contains(co.prepared, h.p) {
				what = wire.TxCommit
			}
			switch {
			case h.free:
			case h.local != nil && l.leaders.Leads(h.p):
				l.endTx(co.id, h.p, what == wire.TxCommit)
			default:
				l.castTx(h.p, wire.TxHead(what, co.id, h.p))
			}
		}
	}
	switch {
	case len(co.group) > 0 && co.failed():
		co.batch.Cut = false
		return host.ErrNotLogged // each transaction is retried separately
	case co.refusal != nil:
		co.batch.Err = co.refusal
		return nil
	case co.err != nil:
		co.batch.Cut = false // it may be retried
		return co.err
	case co.batch.Broken:
		return nil
	}
	return err
}

// castTx sends a message to the leader of a partition without waiting. A leader that misses an outcome asks
// for it.
func (l *Log) castTx(p int, body []byte) {
	if node := l.leaders.Leader(p); node != "" {
		l.host.Cluster.Cast(node, host.CallTx, body)
	}
}
