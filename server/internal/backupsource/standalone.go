package backupsource

import (
	"context"
	"io"

	"github.com/cachedserver/cached/server/backup"
	"github.com/cachedserver/cached/server/command"
)

// standaloneCopier takes one snapshot of all keys.
type standaloneCopier struct{ *Source }

func (standaloneCopier) partitions() int { return 1 }

func (standaloneCopier) beginAll() ([]backup.Stream, error) { return nil, errNoPartition(1) }

func (c standaloneCopier) begin(int) (backup.Mark, error) {
	ctx, cancel := context.WithTimeout(context.Background(), markTimeout)
	defer cancel()
	sn, release, err := c.o.Disk.Lend(ctx)
	if err != nil {
		return backup.Mark{}, errSnapshotBusy
	}
	sn.Origin, sn.Past = nil, c.o.Now().UnixMilli()
	marked, err := c.o.Keyspace.Snapshot()
	if err != nil {
		release()
		return backup.Mark{}, errCopy(err)
	}
	number, err := c.copies.Begin(func(ctx context.Context, out io.Writer) error {
		defer release()
		_, err := sn.StreamMarked(ctx, marked, out)
		return err
	})
	if err != nil {
		marked.Close()
		release()
		return backup.Mark{}, errCopy(err)
	}
	return backup.Mark{Copy: number, Keys: int64(marked.Keys()), Time: sn.Past}, nil
}

func (c standaloneCopier) read(_ string, number uint64) ([]byte, error) {
	chunk, err := c.copies.Next(number)
	if err != nil {
		return nil, errCopy(err)
	}
	return chunk, nil
}

func (c standaloneCopier) end(_ string, number uint64) { c.copies.End(number) }

func (c standaloneCopier) describe(b *backup.Shared, _ bool) {
	b.Settings = map[string]string{}
	for _, pair := range c.o.Config.Changed() {
		if c.o.Config.Shared(pair.Name) != "" && !c.o.Config.Secret(pair.Name) {
			b.Settings[pair.Name] = pair.Value
		}
	}
	for _, p := range c.o.Keyspace.Ledgers()[0].Prefixes() {
		b.Prefixes = append(b.Prefixes, newPrefix(p.Name, command.SaidOf(&p)))
	}
}
