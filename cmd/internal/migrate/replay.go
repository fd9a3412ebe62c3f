package migrate

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/internal/errcode"
	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/replicate"
)

// replayer sends the commands of all links to the target, in batches; see schedule.go.
//
// It drops MULTI and EXEC: no client reads the target before the cutover, a link's offset only
// moves past whole transactions, and a failure discards the whole copy. Commands stay in
// order only if they share a key, so a command that affects keys that it does not name is sent alone.
type replayer struct {
	a     *attempt
	table *command.Table
	count atomic.Int64 // commands that the target has applied

	mu     sync.Mutex // guards the fields below and the target's connection
	batch  *schedule
	lanes  *lanes
	sealed bool // the cutover has happened; commands are ignored
	holds  holds
	tags   *tagOrder
	observer
}

// pendingCommand describes a command for an error message.
type pendingCommand struct {
	name string
	key  dbKey
	kind commandKind
}

type commandKind int

const (
	keyCommand commandKind = iota
	keylessCommand
	libraryDeletion // every primary of a Redis Cluster sends its own
)

const (
	batchCommands = 32768
	batchBytes    = 4 << 20
	flushInterval = 50 * time.Millisecond
)

func newReplayer(a *attempt) *replayer {
	table, err := command.NewTable(command.Data())
	if err != nil {
		panic(err) // the table is constant
	}
	batch := newSchedule(a.target.partitions, a.target.colocated)
	batch.chosen = a.Databases
	return &replayer{a: a, table: table, batch: batch, lanes: newLanes(a.target), holds: holds{horizon: holdAll}, tags: newTagOrder(a.source.shards)}
}

// locked runs f with the lock held. An error from f ends the attempt, because the state of the
// target is then unknown.
func (r *replayer) locked(f func() error) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.a.ctx.Err() == nil {
		if err := f(); err != nil {
			r.a.fail(err)
		}
	}
	return context.Cause(r.a.ctx)
}

// exclusively is like locked, but first flushes, so that f may use the target's connection.
func (r *replayer) exclusively(f func() error) error {
	return r.locked(func() error {
		if err := r.flush(); err != nil {
			return err
		}
		if err := r.settle(); err != nil {
			return err
		}
		return f()
	})
}

func (r *replayer) flushPeriodically() {
	for sleep(r.a.ctx, flushInterval) == nil && r.exclusively(r.lanes.keepAlive) == nil {
	}
}

// addAll adds one command or transaction of a link.
func (r *replayer) addAll(from *shard, db int, commands [][][]byte) (err error) {
	if r.sealed {
		return nil
	}
	for _, args := range commands {
		switch name := string(args[0]); {
		case name == "SELECT":
			db, err = strconv.Atoi(string(args[1]))
		case name == replicate.Record && len(args) == 2:
			err = replicate.Entries(args[1], func(e *protocol.Entry) error { return r.addEntry(from, e) })
		case strings.HasPrefix(name, "-"):
			err = fmt.Errorf("%s reported: %s", from.node.addr, bytes.Join(args, []byte(" "))[1:])
		default:
			err = r.translate(from, db, args)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// addEntry adds a journal entry of a standalone cached node, in which times can be relative.
func (r *replayer) addEntry(from *shard, e *protocol.Entry) error {
	for _, args := range e.Commands {
		if cmd, err := r.table.Resolve(args); err == nil {
			args, _ = command.PlainAtSource(cmd, args, e.Now)
		}
		if err := r.translate(from, int(e.DB), args); err != nil {
			return err
		}
	}
	return nil
}

func (r *replayer) translate(from *shard, db int, args [][]byte) error {
	switch chosen, others := r.a.reach(db, args); {
	case !chosen:
		return nil
	case others:
		return r.addCrossing(db, args)
	}
	commands, changed, err := replicate.Translate(args)
	if err != nil {
		return r.untranslatable(db, args, err)
	}
	if !changed {
		return r.add(from, db, args)
	}
	for _, args := range commands {
		if err := r.add(from, db, args); err != nil {
			return err
		}
	}
	return nil
}

func (r *replayer) add(from *shard, db int, args [][]byte) error {
	name := strings.ToUpper(string(args[0]))
	switch name {
	case "PUBLISH", "SPUBLISH", "SCRIPT":
		return nil
	case "FUNCTION":
		return r.addFunction(from, args)
	case "FLUSHALL", "FLUSHDB", "SWAPDB":
		return r.addKeyspaceCommand(name, db, args)
	}
	cmd := r.table.Lookup(args[0])
	if cmd != nil && (cmd.Group == "read-through" || cmd.Group == "mirror") {
		return r.addReadThrough(from, cmd, db, args)
	}
	r.observe(cmd, db, args)
	args, err := r.holdExpiry(name, db, args)
	if err != nil || args == nil {
		return err
	}
	return r.enqueue(db, args)
}

func (r *replayer) addFunction(from *shard, args [][]byte) error {
	if len(args) < 2 || from.partition != "" && from.partition != "0" {
		return nil
	}
	subcommand := strings.ToUpper(string(args[1]))
	if r.a.partial() {
		return r.addSharedFunction(subcommand, args)
	}
	switch subcommand {
	case "LOAD":
		args = append(words("FUNCTION", "LOAD", "REPLACE"), args[len(args)-1])
	case "RESTORE":
		if len(args) == 3 || bytes.EqualFold(args[3], []byte("APPEND")) {
			args = append(slices.Clip(args[:3]), []byte("REPLACE"))
		}
	}
	return r.sendAlone(0, args)
}

// addKeyspaceCommand replays FLUSHALL, FLUSHDB or SWAPDB, and puts the marker back.
func (r *replayer) addKeyspaceCommand(name string, db int, args [][]byte) error {
	if len(r.a.source.shards) > 1 {
		return fmt.Errorf("a client ran %s on the source. This command cannot be replicated from a cluster", name)
	}
	if name == "SWAPDB" && (r.changedHashes != nil || len(r.a.skipped.all()) > 0) {
		return fmt.Errorf("the source ran SWAPDB, which cannot be replayed at this stage of the migration. Avoid SWAPDB until the migration has finished")
	}
	if name != "SWAPDB" {
		flushed := db
		if name == "FLUSHALL" {
			flushed = allDatabases
		}
		if err := r.a.checkFlush(flushed); err != nil {
			return fmt.Errorf("cannot replay %s: %w", name, err)
		}
	}
	type step struct {
		db   int
		args [][]byte
	}
	home := r.a.home
	steps := []step{{home, words("DEL", markerKey)}}
	switch {
	case name == "FLUSHDB":
		steps = append(steps, step{db, args})
	case name == "FLUSHALL" && r.a.partial():
		for _, db := range r.a.Databases.Sources() {
			steps = append(steps, step{db, words("FLUSHDB")})
		}
	default:
		steps = append(steps, step{home, args})
	}
	r.a.mayFlush = true
	for _, step := range append(steps, step{home, words("SET", markerKey, r.a.token)}) {
		if err := r.sendAlone(step.db, step.args); err != nil {
			return err
		}
	}
	r.a.mayFlush = r.a.FlushTarget
	return r.observeKeyspace(name, args)
}

// firstKey returns the first key of a command. For an unknown command it guesses.
func (r *replayer) firstKey(args [][]byte) string {
	if cmd, err := r.table.Resolve(args); err == nil {
		var room [4][]byte
		if keys := cmd.KeysOf(args, room[:0]); len(keys) > 0 {
			return string(keys[0])
		}
	}
	return string(args[min(1, len(args)-1)])
}

// sendAlone applies a command after all earlier commands and before all later ones.
func (r *replayer) sendAlone(db int, args [][]byte) error {
	if err := r.flush(); err != nil {
		return err
	}
	r.schedule(db, args, nil)
	return r.flush()
}

// enqueue adds a command to the batch.
func (r *replayer) enqueue(db int, args [][]byte) error {
	cmd, err := r.table.Resolve(args)
	if err != nil || cmd.Is(command.AllKeys) || cmd.Name == "SORT" { // BY and GET read keys by pattern
		return r.sendAlone(db, args)
	}
	var room [4][]byte
	keys := cmd.KeysOf(args, room[:0])
	switch step := argumentsPerKey[cmd.Name]; {
	case len(keys) == 0:
		return r.sendAlone(db, args)
	case step > 0 && len(args) == 1+step*len(keys) && r.batch.spans(keys):
		for part := range slices.Chunk(args[1:], step) {
			part = append(args[:1:1], part...)
			r.schedule(db, part, part[1:2])
		}
	default:
		r.schedule(db, args, keys)
	}
	if r.batch.full() {
		return r.flush()
	}
	return nil
}

func (r *replayer) schedule(db int, args, keys [][]byte) {
	p := r.describe(db, args)
	r.a.written.addCommand(p.name, db, args, keys)
	r.batch.add(db, args, keys, p)
}

// argumentsPerKey lists the commands that can be split into one call for each key.
var argumentsPerKey = map[string]int{"DEL": 1, "UNLINK": 1, "MSET": 2}

func (r *replayer) describe(db int, args [][]byte) pendingCommand {
	p := pendingCommand{name: strings.ToUpper(string(args[0])), key: dbKey{db, r.firstKey(args)}}
	switch {
	case p.name == "FUNCTION" && strings.EqualFold(p.key.name, "DELETE"):
		p.kind = libraryDeletion
	case p.name == "FUNCTION" || p.name == "FLUSHALL" || p.name == "FLUSHDB" || p.name == "SWAPDB":
		p.kind = keylessCommand
	}
	return p
}

// flush sends the batch and checks the replies.
func (r *replayer) flush() error {
	if len(r.batch.commands) > 0 {
		for _, stage := range r.batch.stages() {
			if err := r.lanes.send(r.batch, stage); err != nil {
				return err
			}
			for _, c := range stage {
				if err := r.checkReply(c.pendingCommand, c.err); err != nil {
					return err
				}
			}
		}
		r.count.Add(int64(len(r.batch.commands)))
		r.batch.reset()
	}
	return r.checkReleased()
}

// checkReply handles the target's error reply to a command, if there is one.
func (r *replayer) checkReply(p pendingCommand, err error) error {
	switch {
	case err == nil:
		return nil
	case p.kind == keyCommand:
		return r.a.rejected(p.key.db, p.key.name, p.name, err.Error())
	case p.kind == libraryDeletion && errcode.Is(err, errcode.NoLibrary):
		return nil
	}
	return keylessFailure(p.name, err)
}

func keylessFailure(name string, err error) error {
	if isTransient(err.Error()) {
		return fmt.Errorf("the %s command failed on the target: %w", name, err)
	}
	return permanent("the %s command failed on the target: %w", name, err)
}

func words(texts ...string) [][]byte {
	args := make([][]byte, len(texts))
	for i, text := range texts {
		args[i] = []byte(text)
	}
	return args
}
