package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/cachedserver/cached/cmd/internal/load"
	"github.com/cachedserver/cached/internal/retention"
	"github.com/cachedserver/cached/server/rdb"
)

// Destination is where a backup is put back: a node of cached, alone or in a cluster, a Redis, or
// a Redis Cluster. It may have another number of nodes and partitions than where the backup is of.
type Destination struct {
	Choice // Prepare resolves it; with a choice, a restore changes no users, rules or settings

	Dial     load.Dial
	Addr     string
	Parallel int  // files that are read at a time
	Replace  bool // what is there is overwritten
	Missing  bool // keys that are there are left alone
	KeysOnly bool
	Notice   func(text string) // is told what was left as it is

	// CommandLine returns a shell command that sends a command to the destination.
	CommandLine func(words []string) string

	// Watch, if not nil, is called before Prepare reads the backup. Prepare passes each unexpired key to the
	// function that Watch returns.
	Watch func(retention.Ask) (seen func(key []byte), err error)

	User, Password string // the credentials that Dial uses

	addrs  []string
	server load.Server
	spaces load.Namespaces
	empty  bool // the chosen databases had no keys when Prepare ran
}

// ErrThere is wrapped by the refusal to overwrite keys.
var ErrThere = errors.New("nothing was written")

// Prepare sees that the backup is whole, and that it can be put there. It writes nothing.
func (d *Destination) Prepare(b *Backup, p *Progress) error {
	t, err := d.connect()
	if err != nil {
		return err
	}
	defer t.Close()
	if err := d.choose(b, t); err != nil {
		return err
	}
	there := &existing{target: t}
	used, err := t.UsedDatabases()
	if err != nil {
		return err
	}
	d.empty = !slices.ContainsFunc(used, func(db int) bool { _, chosen := d.Databases.Source(db); return chosen })
	watch := func([]byte) {}
	if d.Watch != nil {
		watch, err = d.Watch(t.Ask)
	}
	if err != nil {
		return err
	}

	found := map[int]bool{}
	seen := func(e *rdb.Entry) error {
		if found[e.DB] = true; !d.Databases.Has(e.DB) {
			return nil
		}
		watch(e.Key)
		if d.empty || d.Replace || d.Missing {
			return nil
		}
		return there.look(d.Databases.Target(e.DB), string(e.Key))
	}
	if err := b.Check(p, seen); err != nil {
		return err
	}
	if err := t.Flush(); err != nil {
		return err
	}
	if chosen, others := d.Databases.Split(slices.Sorted(maps.Keys(found))); len(chosen) == 0 && len(others) > 0 && d.App == "" {
		return fmt.Errorf("the backup has no keys in %s, but in %s. To restore a database under another number, use --db SOURCE:TARGET",
			retention.NameDatabases(d.Databases.Sources()), retention.NameDatabases(others))
	}
	if err := d.checkOwners(t, &b.Shared, slices.Sorted(maps.Keys(found)), used); err != nil {
		return err
	}
	d.warnOfLockout(b)
	return there.verdict()
}

// connect finds out what is there.
func (d *Destination) connect() (t *load.Target, err error) {
	t = load.NewTarget(d.Dial, d.Addr)
	if d.server, err = t.Identify(); err != nil {
		t.Close()
		return nil, err
	}
	return t, nil
}

// existing counts the keys of a backup that the target has.
type existing struct {
	target *load.Target
	n      int64
	some   []string
}

const shownKeys = 3

func (x *existing) look(db int, key string) error {
	return x.target.Exists(db, key, func() {
		if x.n++; x.n <= shownKeys {
			x.some = append(x.some, strconv.Quote(key))
		}
	})
}

func (x *existing) verdict() error {
	if x.n == 0 {
		return nil
	}
	return fmt.Errorf("%w: %d keys from the backup already exist on the server, such as %s; use --replace to overwrite them, or --missing to restore only the other keys", ErrThere, x.n, strings.Join(x.some, ", "))
}

// Restore puts a backup there that Prepare has looked at.
func (d *Destination) Restore(ctx context.Context, b *Backup, p *Progress) (load.Count, error) {
	t, err := d.connect()
	if err != nil {
		return load.Count{}, err
	}
	defer t.Close()
	s := sharing{Destination: d, target: t, of: &b.Shared}
	if err := s.begin(); err != nil {
		return load.Count{}, err
	}
	copied := &retention.Copy{
		Source: b.Shared.RetentionWithRules(), Target: retention.Read(t.Ask), // with the restored settings
		Warn: func(text string) { d.Notice("the target " + text) },
	}
	if text := retention.DiskWarning(copied.Source, copied.Target, d.Databases.Targets()); text != "" {
		copied.Warn(text)
	}
	evicted := t.WatchEvictions(d.server)
	count, err := d.keys(ctx, b, p, copied)
	if err != nil {
		return count, err
	}
	if n := evicted(); n > 0 && copied.Evictable() {
		d.Notice(fmt.Sprintf("%d keys were evicted during the restore. Some restored keys may be missing: raise maxmemory and restore again with --missing", n))
	}
	return count, s.end()
}

// keys puts all files of keys there, a few at a time. The first fault ends all.
func (d *Destination) keys(ctx context.Context, b *Backup, p *Progress, copied *retention.Copy) (load.Count, error) {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	p.Parts.Store(int64(b.Manifest.Partitions))
	p.Begun.Store(int64(b.Manifest.Partitions))
	p.Total.Store(b.Manifest.Keys)
	files := make(chan File)
	var (
		work  sync.WaitGroup
		mu    sync.Mutex
		count load.Count // guarded by mu
	)
	for range max(d.Parallel, 1) {
		work.Go(func() {
			t := load.NewTarget(d.Dial, d.addrs...)
			defer t.Close()
			for file := range files {
				l := load.New(ctx, t, load.Options{Server: d.server, Databases: d.Databases, Namespaces: d.spaces, Replace: d.Replace, Missing: d.Missing})
				err := b.load(l, file, load.FileOptions{ReadThrough: d.server.Cached != "", Seen: func(key retention.Key, stored bool) {
					if p.Keys.Add(1); stored {
						copied.See(key)
					}
				}})
				loaded, closeErr := l.Close()
				if err := cmp.Or(err, closeErr); err != nil {
					stop(err)
				}
				p.Done.Add(1)
				mu.Lock()
				count.Add(loaded)
				mu.Unlock()
			}
		})
	}
	for _, file := range b.Manifest.Files {
		if file.Partition == nil {
			continue
		}
		select {
		case files <- file:
		case <-ctx.Done():
		}
	}
	close(files)
	work.Wait()
	return count, context.Cause(ctx)
}

func (b *Backup) load(l *load.Loader, file File, o load.FileOptions) error {
	in, err := b.open(file.Name)
	if err != nil {
		return err
	}
	defer in.Close()
	rd, err := rdb.NewReader(in, rdb.Limits{})
	if err != nil {
		return err
	}
	return l.File(rd, o)
}
