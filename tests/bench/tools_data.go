package main

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/cachedserver/cached/internal/test/peer"
)

// dataTool is one step of a round. It starts with the keys of the previous step, unless it fills the server.
type dataTool struct {
	name           string
	ours, baseline func(*endpoint) error
	fills          bool
	keys           int // afterwards
}

// dataTools measures the tools that copy and delete keys.
func (r *toolRun) dataTools(keys int) error {
	redis := r.rivals[0].spec("--repl-diskless-sync-delay", "0", "--enable-debug-command", "local")
	loading := redis
	loading.Dir = r.dir // which has dump.rdb
	var all lineup
	defer all.close()
	if err := all.addStandalone([]peer.Spec{redis, loading, peer.Cached(r.cached)}); err != nil {
		return err
	}
	if err := r.addShapes(&all, []clusterShape{onePartition}, 0); err != nil {
		return err
	}
	source, baseline, servers := all[0], all[1], all[1:]
	all[2].name = oneNodeName
	if err := errors.Join(r.pipe(keys)(source), r.script(`"$cli" -p $port --rdb dump.rdb`)(source)); err != nil {
		return err
	}

	steps := []dataTool{
		{"`import-rdb`", r.script(`"$cached" import-rdb dump.rdb --addr $addr`), func(p *endpoint) error { return p.must("DEBUG", "RELOAD", "NOSAVE") }, true, keys},
		{"`backup`", r.script(`"$cached" backup out/$port --addr $addr`), r.script(`"$cli" -p $port --rdb out/$port`), false, keys},
		{"`restore`", r.script(`"$cached" restore out/$port --addr $addr`), r.pipe(keys), true, keys},
		{"`delete`", r.script(`"$cached" delete 'session:*' --addr $addr`),
			r.script(`"$cli" -p $port --scan --count 1000 --pattern 'session:*' | xargs "$cli" -p $port unlink`), false, keys * 7 / 10},
		{"`migrate`", func(p *endpoint) error { return r.migrate(source, p) }, func(p *endpoint) error { return p.syncFrom(source) }, true, keys},
	}
	for round := range r.pairs {
		out := filepath.Join(r.dir, "out")
		if err := errors.Join(os.RemoveAll(out), os.Mkdir(out, 0o700)); err != nil {
			return err
		}
		for _, step := range steps {
			for turn := range servers {
				p, run := servers[(round+turn)%len(servers)], step.ours
				if p == baseline {
					run = step.baseline
				}
				if err := r.runStep(step, p, keysUnit(keys), run); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func (r *toolRun) runStep(step dataTool, p *endpoint, unit string, run func(*endpoint) error) error {
	if step.fills {
		if err := p.must("FLUSHALL", "SYNC"); err != nil {
			return err
		}
		p.settle()
	}
	if err := r.measure(timing{step.name, p.name, unit}, func() error { return run(p) }); err != nil {
		return err
	}
	p.settle()
	if err := p.must("DEL", migrationMarker); err != nil {
		return err
	}
	return p.checkKeys(step.keys)
}

// migrationMarker is the key that an interrupted migration leaves on its target.
const migrationMarker = "cached:migrate:incomplete"

// migrate runs cached migrate until the target has caught up. A cutover would make the source unusable for the next run.
func (r *toolRun) migrate(from, to *endpoint) error {
	cmd := r.command(to, `"$cached" migrate --to $addr --from `+from.addrs[0]+" 2>&1")
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return err
	}
	defer cmd.Wait()         //nolint:errcheck // it is killed
	defer cmd.Process.Kill() //nolint:errcheck // it may have exited
	var printed []string
	for lines := bufio.NewScanner(out); lines.Scan(); printed = append(printed, lines.Text()) {
		if strings.HasPrefix(lines.Text(), "The target has caught up") {
			return nil
		}
	}
	return fmt.Errorf("the migration ended early: %q", printed)
}

// syncFrom makes a baseline a replica until it has the primary's data.
func (p *endpoint) syncFrom(primary *endpoint) error {
	host, port, _ := strings.Cut(primary.addrs[0], ":")
	if err := p.must("REPLICAOF", host, port); err != nil {
		return err
	}
	return errors.Join(p.awaitInfo("replication", "master_link_status:up"), p.must("REPLICAOF", "NO", "ONE"))
}
