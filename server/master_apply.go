package server

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/replicate"
	"github.com/cachedserver/cached/server/stats"
)

// applyBatch runs the commands of a master's transaction at one instant.
func (f *masterLink) applyBatch(commands [][][]byte) {
	b := engine.Batch{DB: f.call.DB}
	for _, args := range commands {
		if cmd, err := f.srv.table.ResolveFromMaster(args); err == nil && f.srv.locals[cmd.ID()].run == nil {
			b.Add(cmd, args)
		}
	}
	b.Body = func(tx *engine.Tx) {
		for _, args := range commands {
			if f.unread == nil {
				f.applyCommand(args, tx)
			}
		}
	}
	f.srv.engine.Transact(&b)
}

// understand returns commands that are known here and do what the master's did. An error ends the
// link before any of them is applied: a replica without one of them is none.
func (f *masterLink) understand(commands [][][]byte) (known [][][]byte, err error) {
	for i, args := range commands {
		out, changed, err := replicate.Translate(args)
		if err == nil && !changed {
			_, err = f.srv.table.ResolveFromMaster(args)
			out = commands[i : i+1]
		}
		switch {
		case err != nil:
			if err = f.unknown(args, err); err != nil {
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

// unknown says what comes of a command that is not known here: an error ends the link.
func (f *masterLink) unknown(args [][]byte, why error) error {
	if f.srv.config.Bool("replica-skip-unknown-commands") {
		f.leftOut.Add(1)
		f.noteFault(args, why.Error())
		return nil
	}
	return fmt.Errorf("%w: %s: %w. For a full resync, run REPLICAOF NO ONE and then REPLICAOF host port. "+
		"To skip such commands instead, set replica-skip-unknown-commands yes; this replica's data may then differ from the master's", replicate.ErrUnread, shown(args), why)
}

// applyRecord applies a record of a cached's journal, just as it was applied there.
func (f *masterLink) applyRecord(record []byte) error {
	var entries []*protocol.Entry
	err := replicate.Entries(record, func(e *protocol.Entry) error {
		entries = append(entries, e)
		return nil
	})
	if err == nil {
		err = f.understandEntries(entries)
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
			if cmd, err := f.srv.table.Resolve(args); err == nil && f.srv.locals[cmd.ID()].run == nil {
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
	f.srv.engine.Transact(&b)
	return err
}

// understandEntries is understand for those of a cached, which may be newer, too.
func (f *masterLink) understandEntries(entries []*protocol.Entry) error {
	for _, e := range entries {
		for _, args := range e.Commands {
			if _, err := f.srv.table.Resolve(args); err != nil {
				if err = f.unknown(args, err); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// applyEntry runs what an entry holds, with its time, seed and version.
func (f *masterLink) applyEntry(e *protocol.Entry, tx *engine.Tx) error {
	if int(e.DB) >= f.srv.ks.Databases() {
		return f.beyond(int(e.DB))
	}
	f.call.DB.Select(int(e.DB))
	f.call.DB.SetVersion(e.Version)
	defer f.call.DB.SetVersion(0)
	for _, args := range e.Commands {
		cmd, err := f.srv.table.Resolve(args)
		switch {
		case err != nil: // understandEntries left it out
		case f.srv.locals[cmd.ID()].run != nil:
			f.applyOwn(cmd, args)
		default:
			c := &f.call
			c.Cmd, c.Args, c.Now, c.Rand = cmd, args, e.Now, command.NewRand(e.Seed)
			f.run(tx)
		}
	}
	return nil
}

// applyCommand runs one command of the master, within a transaction if there is one.
func (f *masterLink) applyCommand(args [][]byte, tx *engine.Tx) {
	cmd, err := f.srv.table.ResolveFromMaster(args)
	switch {
	case err != nil: // understand left it out
		return
	case f.srv.locals[cmd.ID()].run != nil:
		f.applyOwn(cmd, args)
		return
	case cmd.Flags&(command.Write|command.MayReplicate) == 0:
		f.noteFault(args, "not a write command")
		return
	}
	now := time.Now().UnixMilli()
	c := &f.call
	c.Cmd, c.Rand = cmd, command.NewRand(f.srv.entropy())
	c.Args, _ = command.Plain(cmd, args, now)
	if c.Now = 0; cmd.Group == "stream" {
		c.Now = now // when entries were delivered
	}
	if (cmd.Name == "JSON.DEL" || cmd.Name == "JSON.FORGET") && f.srv.disk.SourceMajor() < 8 {
		c.DB.SetVersion(2) // the master keeps an emptied document, and may write to it again
		defer c.DB.SetVersion(0)
	}
	f.run(tx)
}

// run runs the call at hand.
func (f *masterLink) run(tx *engine.Tx) {
	c := &f.call
	c.Settings = f.srv.settings.Load()
	f.out.Reset(f.spare())
	errs, began := f.out.Errors(), stats.Nanotime()
	if tx != nil {
		tx.Run(c)
	} else {
		f.srv.engine.Apply(c)
	}
	f.srv.stats.Shared().Record(figureOf(c.Cmd), stats.Nanotime()-began, outcomeOf(f.out.Errors() != errs))
	f.srv.borrowed.Add(int64(c.Changes))
	if f.out.Errors() != errs {
		f.failed(c.Args, tx != nil)
	}
}

// failed notes that a command was answered by an error. If that is about its words, they mean
// something that is not known here, and the link ends: for good if the command was one of several,
// since those before it would be done again.
func (f *masterLink) failed(args [][]byte, ofSeveral bool) {
	why := f.reply()
	if !strings.HasPrefix(why, string(command.ErrSyntax)) && why != string(command.ErrStreamID) { // an option that XADD does not know is taken for an ID
		f.noteFault(args, why)
	} else if err := f.unknown(args, errors.New(why)); err != nil {
		f.unread = err
		why = err.Error()
		f.fault.Store(&why)
		f.halted.Store(ofSeveral)
	}
}

// spare is the buffer of replies that nobody reads.
func (f *masterLink) spare() []byte {
	b, ok := f.out.Bytes()
	if !ok {
		return nil
	}
	return b
}

func (f *masterLink) reply() string {
	b, _ := f.out.Bytes()
	return strings.TrimSpace(strings.TrimPrefix(string(b), "-"))
}

// applyOwn runs one of the server's own commands: those about functions, scripts and
// channels need no client.
func (f *masterLink) applyOwn(cmd *command.Command, args [][]byte) {
	if cmd.Flags&(command.Write|command.MayReplicate) == 0 && cmd.Group != "scripting" && cmd.FullName() != "select" {
		f.noteFault(args, "not a write command")
		return
	}
	c := f.call
	c.Cmd, c.Args, c.Now = cmd, args, time.Now().UnixMilli()
	f.out.Reset(f.spare())
	errs := f.out.Errors()
	switch {
	case cmd.FullName() == "select":
		var db int
		fmt.Sscan(string(args[1]), &db)
		f.call.DB.Select(min(max(db, 0), f.srv.ks.Databases()-1))
		return
	case cmd.Is(command.NoMandatoryKeys):
		f.noteFault(args, "cannot run a script sent by the master: use Redis 5 or later, which replicates a script's effects as ordinary writes")
		return
	}
	f.sess.runOwn(f.srv.locals[cmd.ID()].run, &c)
	if f.out.Errors() != errs {
		f.failed(args, true)
	}
}

// noteFault tells of a command of the master that failed here: what this node holds
// is not what the master holds any more.
func (f *masterLink) noteFault(args [][]byte, why string) {
	text := fmt.Sprintf("%.60q: %s", args[0], why)
	f.fault.Store(&text)
	n := f.faults.Add(1)
	if n <= loudFaults || n%loudFaults == 0 {
		f.srv.logger.Error("a command from the master failed; this replica has diverged",
			"command", shown(args), "err", why, "failed_so_far", n)
	}
	if f.srv.config.String("propagation-error-behavior") != "ignore" {
		f.halted.Store(true)
	}
}

// loudFaults is how many faults are told one by one, and then every how many.
const loudFaults = 20

// shown is the beginning of a command.
func shown(args [][]byte) string {
	var b strings.Builder
	for i, a := range args[:min(len(args), 4)] {
		if i > 0 {
			b.WriteByte(' ')
		}
		fmt.Fprintf(&b, "%.40q", a)
	}
	return b.String()
}
