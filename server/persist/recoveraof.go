package persist

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/command"
	"github.com/cachedserver/cached/server/engine"
)

func (d *Disk) recoverAOF() error {
	if err := d.openAOF(); err != nil {
		return err
	}
	d.loading.end()
	l := &d.loading
	d.o.Logger.Info("append-only log loaded", "keys_and_entries", l.Keys.Load(), "took", l.took().Round(time.Millisecond).String())
	return nil
}

// readAll reads a snapshot with all that has expired: what comes behind it in a log
// may have made it live on. Nothing is evicted meanwhile.
func (d *Disk) readAll(ctx context.Context, path string) error {
	r := d.reading()
	r.Now, r.Room = 0, nil
	err := r.File(ctx, path)
	if err == nil {
		d.warnLeftOut(r, path)
	}
	return err
}

// openAOF brings back what the append-only file holds, and goes on writing it. A node that
// had none begins with its snapshot, if there is one.
func (d *Disk) openAOF() error {
	m, _, err := (&AOF{o: d.aofOptions()}).readManifest()
	if err != nil {
		return err
	}
	fresh := len(m.files()) == 0
	if fresh {
		if err := d.moveOrphans(); err != nil {
			return fmt.Errorf("cannot move aside the files of an append-only log that has no manifest: %w", err)
		}
	}
	if found, err := d.importAOF(); found || err != nil {
		return err
	}
	if fresh && mayExist(d.SnapshotPath()) {
		return d.beginAOFFromSnapshot()
	}
	f, _, err := OpenAOF(d.loading.ctx, d.aofOptions(), d.recovery())
	if err != nil {
		return err
	}
	d.put(f)
	d.o.Engine.Exclusive(func() { d.o.Engine.AddJournal(f) })
	return nil
}

// beginAOFFromSnapshot writes the manifest only when the log holds all of the snapshot's data,
// because a start that finds a manifest ignores the snapshot.
func (d *Disk) beginAOFFromSnapshot() error {
	if err := d.readAll(d.loading.ctx, d.SnapshotPath()); err != nil {
		return withSnapshotAdvice(err)
	}
	f, err := BeginAOF(d.aofOptions())
	if err != nil {
		return fmt.Errorf("cannot create the append-only log: %w", err)
	}
	d.put(f)
	return d.rewriteNow()
}

func (d *Disk) recovery() Recovery {
	return Recovery{
		Base:     d.readAll,
		Apply:    d.replayer(),
		Torn:     d.o.Config.Bool("aof-load-truncated"),
		Warn:     d.o.Logger.Warn,
		Progress: &d.loading.Progress,
	}
}

// replayer applies entries of the append-only file: with their own time and seed they do
// again just what they did.
func (d *Disk) replayer() func(*protocol.Entry) error {
	var out protocol.Writer
	c := engine.Call{Call: command.Call{DB: d.ks.View(), Out: &out, NoWait: true, Settings: d.o.Settings().ForStoredData()}}
	return func(e *protocol.Entry) error {
		if int(e.DB) >= d.ks.Databases() {
			return fmt.Errorf("a command uses database %d, but this node has only %d databases; %w", e.DB, d.ks.Databases(), errFewDatabases)
		}
		for _, args := range e.Commands {
			if strings.EqualFold(string(args[0]), "FUNCTION") && len(args) > 1 {
				if err := d.replayFunctions(args); err != nil {
					return err
				}
				continue
			}
			cmd, err := d.o.Table.Resolve(args)
			if err == nil && (cmd.Run == nil || cmd.Flags&(command.Write|command.MayReplicate) == 0) {
				err = errors.New("it is not a write command")
			}
			if err != nil {
				return fmt.Errorf("the command %.100q cannot be replayed (%v)", bytes.Join(args, []byte(" ")), err)
			}
			c.Cmd, c.Args, c.Now, c.Rand = cmd, args, e.Now, command.NewRand(e.Seed)
			c.DB.Select(int(e.DB))
			c.DB.SetVersion(e.Version)
			d.o.Engine.Apply(&c)
			out.Reset(nil)
		}
		d.ks.CompressReplayed()
		d.loading.Keys.Add(1)
		return nil
	}
}
