package replication

import (
	"cmp"
	"crypto/rand"
	"encoding/binary"
	"fmt"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/replicate"
	"github.com/cachedserver/cached/server/stats"
)

// maxIdleReply is the largest reply buffer that is kept between commands.
const maxIdleReply = 64 << 10

// Apply applies commands from the master atomically. An error ends the link.
func (f *Follower) Apply(db int, commands [][][]byte) error {
	if f.halted.Load() {
		return fmt.Errorf("replication is blocked by a failed command (%s). To force a full resync, run REPLICAOF NO ONE, then REPLICAOF <host> <port>", *f.lastFailure.Load())
	}
	if err := f.limitMemory(); err != nil {
		return err
	}
	if f.out.Cap() > maxIdleReply {
		f.out.Reset(nil)
	}
	return f.applyAll(db, commands)
}

// applyAll applies commands without checking the memory limit.
func (f *Follower) applyAll(db int, commands [][][]byte) error {
	if db >= f.ks.Databases() {
		return f.errDatabase(db)
	}
	f.call.DB.Select(db)
	f.unsupported = nil
	if first := commands[0]; len(first) == 2 && string(first[0]) == replicate.Record {
		err := f.applyRecord(first[1])
		return cmp.Or(err, f.unsupported)
	}
	commands, err := f.translate(commands)
	switch {
	case err != nil:
		return err
	case len(commands) == 1:
		f.applyCommand(commands[0], nil)
	case len(commands) > 1:
		f.applyBatch(commands)
	}
	return f.unsupported
}

func (f *Follower) errDatabase(db int) error {
	return fmt.Errorf("a command uses database %d, but this node has only %d databases: raise the databases setting", db, f.ks.Databases())
}

// translate rewrites the commands into equivalents that this node supports. It checks all of them
// before any is applied, so that an unsupported command cannot leave a transaction half done.
func (f *Follower) translate(commands [][][]byte) (known [][][]byte, err error) {
	for i, args := range commands {
		out, changed, err := replicate.Translate(args)
		if err == nil && !changed {
			_, err = f.o.Table.ResolveFromMaster(args)
			out = commands[i : i+1]
		}
		switch {
		case err != nil:
			if err = f.skipUnsupported(args, err); err != nil {
				return nil, err
			}
		case len(commands) == 1:
			return out, nil
		default:
			known = append(known, out...)
		}
	}
	return known, nil
}

// applyBatch applies the commands of a transaction atomically.
func (f *Follower) applyBatch(commands [][][]byte) {
	b := engine.Batch{DB: f.call.DB}
	for _, args := range commands {
		if cmd, err := f.o.Table.ResolveFromMaster(args); err == nil && !f.o.Dispatcher.IsLocal(cmd) {
			b.Add(cmd, args)
		}
	}
	b.Body = func(tx *engine.Tx) {
		for _, args := range commands {
			if f.unsupported == nil {
				f.applyCommand(args, tx)
			}
		}
	}
	f.o.Engine.Transact(&b)
}

// applyRecord applies a journal record from a master that runs cached.
func (f *Follower) applyRecord(record []byte) error {
	var entries []*protocol.Entry
	err := replicate.Entries(record, func(e *protocol.Entry) error {
		entries = append(entries, e)
		return nil
	})
	if err == nil {
		err = f.checkEntries(entries)
	}
	if err != nil {
		return err
	}
	if len(entries) == 1 {
		return f.applyEntry(entries[0], nil)
	}
	b := engine.Batch{DB: f.call.DB}
	for _, e := range entries {
		b.Now = max(b.Now, e.Now)
		for _, args := range e.Commands {
			if cmd, err := f.o.Table.Resolve(args); err == nil && !f.o.Dispatcher.IsLocal(cmd) {
				b.Add(cmd, args)
			}
		}
	}
	b.Body = func(tx *engine.Tx) {
		for _, e := range entries {
			if err = f.applyEntry(e, tx); err != nil {
				return
			}
		}
	}
	f.o.Engine.Transact(&b)
	return err
}

// checkEntries checks for unsupported commands, because the master may run a newer release.
func (f *Follower) checkEntries(entries []*protocol.Entry) error {
	for _, e := range entries {
		for _, args := range e.Commands {
			if _, err := f.o.Table.Resolve(args); err != nil {
				if err = f.skipUnsupported(args, err); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// applyEntry applies the commands of an entry with the entry's time, seed and version.
func (f *Follower) applyEntry(e *protocol.Entry, tx *engine.Tx) error {
	if int(e.DB) >= f.ks.Databases() {
		return f.errDatabase(int(e.DB))
	}
	f.call.DB.Select(int(e.DB))
	f.call.DB.SetVersion(e.Version)
	defer f.call.DB.SetVersion(0)
	for _, args := range e.Commands {
		cmd, err := f.o.Table.Resolve(args)
		switch {
		case err != nil: // skipped by checkEntries
		case f.o.Dispatcher.IsLocal(cmd):
			f.applyLocal(cmd, args)
		default:
			c := &f.call
			c.Cmd, c.Args, c.Now, c.Rand = cmd, args, e.Now, command.NewRand(e.Seed)
			f.run(tx)
		}
	}
	return nil
}

// applyCommand applies one command. tx is nil outside a transaction.
func (f *Follower) applyCommand(args [][]byte, tx *engine.Tx) {
	cmd, err := f.o.Table.ResolveFromMaster(args)
	switch {
	case err != nil: // skipped by translate
		return
	case f.o.Dispatcher.IsLocal(cmd):
		f.applyLocal(cmd, args)
		return
	case cmd.Flags&(command.Write|command.MayReplicate) == 0:
		f.recordFailure(args, "not a write command")
		return
	}
	now := f.o.Now().UnixMilli()
	c := &f.call
	c.Cmd, c.Rand = cmd, command.NewRand(randomSeed())
	c.Args, _ = command.Plain(cmd, args, now)
	if c.Now = 0; cmd.Group == "stream" {
		c.Now = now // the delivery time of entries
	}
	if (cmd.Name == "JSON.DEL" || cmd.Name == "JSON.FORGET") && f.o.Disk.SourceMajor() < 8 {
		c.DB.SetVersion(2) // the master keeps an emptied document, and may write to it again
		defer c.DB.SetVersion(0)
	}
	f.run(tx)
}

// run applies the data command in f.call.
func (f *Follower) run(tx *engine.Tx) {
	c := &f.call
	c.Settings = f.o.Node.Settings()
	f.resetReply()
	errs, began := f.out.Errors(), stats.Nanotime()
	if tx != nil {
		tx.Run(c)
	} else {
		f.o.Engine.Apply(c)
	}
	f.o.Dispatcher.Record(c, stats.Nanotime()-began, f.out.Errors() != errs)
	if f.out.Errors() != errs {
		f.handleErrorReply(c.Args, tx != nil)
	}
}

// applyLocal applies a command that the server handles, such as FUNCTION LOAD or PUBLISH.
func (f *Follower) applyLocal(cmd *command.Command, args [][]byte) {
	if cmd.Flags&(command.Write|command.MayReplicate) == 0 && cmd.Group != "scripting" && cmd.FullName() != "select" {
		f.recordFailure(args, "not a write command")
		return
	}
	c := f.call
	c.Cmd, c.Args, c.Now = cmd, args, f.o.Now().UnixMilli()
	f.resetReply()
	errs := f.out.Errors()
	switch {
	case cmd.FullName() == "select":
		var db int
		fmt.Sscan(string(args[1]), &db)
		f.call.DB.Select(min(max(db, 0), f.ks.Databases()-1))
		return
	case cmd.Is(command.NoMandatoryKeys):
		f.recordFailure(args, "cannot replay a Lua script. Upgrade the source server to Redis 5 or later, which records a script's writes instead of the script")
		return
	}
	f.o.Dispatcher.RunLocal(&c)
	if f.out.Errors() != errs {
		f.handleErrorReply(args, true)
	}
}

// resetReply discards the previous reply and reuses its buffer.
func (f *Follower) resetReply() {
	b, ok := f.out.Bytes()
	if !ok {
		b = nil
	}
	f.out.Reset(b)
}

func randomSeed() uint64 {
	var b [8]byte
	rand.Read(b[:]) // never fails
	return binary.LittleEndian.Uint64(b[:])
}
