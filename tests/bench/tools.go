package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

const toolsChapter = "tools"

var toolsSection = section{
	title: "Tools and startup",
	method: "The tables show the duration of the data tools, of a large script, of startup and of the reports, on [keys of mixed types](../../tests/bench/WORKLOADS.md#tools). " +
		"The baseline is always a standalone server. It uses `redis-cli --rdb` for `backup`, `redis-cli --pipe` for `restore`, and `redis-cli --scan` with `UNLINK` for `delete`. " +
		"It loads the file itself for `import-rdb`, and syncs as a replica for `migrate`. Only the report `bigkeys` has a baseline, `redis-cli --bigkeys`.",
	chapters: []string{toolsChapter},
	notes: "`import-rdb` and `migrate` send each key as a command to a running server, whereas the baseline loads a snapshot directly and serves no clients meanwhile. " +
		"Three nodes store every key three times, on the same cores. A scan of the keys pauses between batches, so that it does not delay clients. `status` and `advise` scan no keys.",
}

var toolSizes = []int{10_000, 100_000}

// mixedKeys are the templates of ten consecutive keys. See commandLoad for the variables.
var mixedKeys = []string{
	"SET session:$i $k-$k EX 86400", "SET session:$i $k-$k EX 86400", "SET session:$i $k-$k EX 86400", "SET count:$i $k", jsonKey, jsonKey,
	"HSET user:$i [ field$j value-$k ]", "RPUSH queue:$i [ job-$k ]", "SADD tags:$i [ $k ]", "ZADD rank:$i [ $k player-$u ]",
}

const jsonKey = `SET page:$i {"id":$i,"title":"Product-$k","url":"https://shop.example.com/products/$k","location":{"longitude":$x,"latitude":$y},` +
	`"currency":"EUR","available":true,"categories":["garden","furniture","outdoor"],"shipping":{"method":"standard","days":$r},"seller":"seller-$u"}`

// toolRun is one run of the chapter tools.
type toolRun struct {
	*bench
	dir, redisCLI string
	order         []timing // of their first measurement
	took          map[timing][]float64
}

// timing identifies one side of a table cell.
type timing struct{ what, side, unit string }

// tools measures the duration of the data tools, of a large script, of startup and of the reports.
func (b *bench) tools() error {
	s, err := newScratch()
	if err != nil {
		return err
	}
	defer s.Close()
	r := &toolRun{bench: b, dir: s.dir, redisCLI: filepath.Join(filepath.Dir(b.rivals[0].bin), "redis-cli"), took: map[timing][]float64{}}
	for _, keys := range toolSizes {
		if err := r.writeCommands(keys); err != nil {
			return err
		}
	}
	b.measureRow(toolsChapter, "data tools", func() error { return forEach(toolSizes, r.dataTools) })
	b.measureRow(toolsChapter, "purge", func() error { return forEach(purgeSizes, r.purge) })
	b.measureRow(toolsChapter, "startup", func() error { return forEach(toolSizes, r.startup) })
	b.measureRow(toolsChapter, "reports", r.reports)

	baseline := b.rivals[0].label
	for _, t := range r.order {
		if t.side != baseline {
			b.report.add(pairedRow(toolsChapter, t.what+shapeSeparator+t.side, t.unit, [2][]float64{r.took[t], r.took[timing{t.what, baseline, t.unit}]}))
		}
	}
	return nil
}

// forEach calls f for the elements of list until it fails.
func forEach[T any](list []T, f func(T) error) error {
	for _, element := range list {
		if err := f(element); err != nil {
			return err
		}
	}
	return nil
}

func keysUnit(keys int) string { return grouped(strconv.Itoa(keys)) + " keys, ms" }

// measure records the duration of f.
func (r *toolRun) measure(t timing, f func() error) error {
	start := time.Now()
	if err := f(); err != nil {
		return fmt.Errorf("%s, %s, %s: %w", t.what, t.side, t.unit, err)
	}
	if r.took[t] == nil {
		r.order = append(r.order, t)
	}
	r.took[t] = append(r.took[t], ms(time.Since(start)))
	return nil
}

func (r *toolRun) commandFile(keys int) string { return filepath.Join(r.dir, strconv.Itoa(keys)) }

func (r *toolRun) writeCommands(keys int) error {
	var commands texts
	e, templates := expander{load: commandLoad{size: 10, keys: 1_000_000}}, each(mixedKeys, strings.Fields)
	for i := range keys {
		e.encode(&commands, templates[i%len(templates)], i)
	}
	return os.WriteFile(r.commandFile(keys), commands.all, 0o600)
}

// command returns a shell command in the scratch directory. In the script, $cached and $cli are the
// binaries, and $addr and $port belong to p.
func (r *toolRun) command(p *endpoint, script string) *exec.Cmd {
	_, port, _ := strings.Cut(p.addrs[0], ":")
	cmd := suite.EndWithParent(exec.Command("sh", "-c", "exec "+script))
	cmd.Dir, cmd.Env = r.dir, append(peer.Env(), "cached="+r.cached, "cli="+r.redisCLI, "addr="+p.addrs[0], "port="+port)
	return cmd
}

// script returns a function that runs a shell command for a deployment.
func (r *toolRun) script(text string) func(*endpoint) error {
	return func(p *endpoint) error {
		if out, err := r.command(p, text).CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w: %s", text, err, out)
		}
		return nil
	}
}

// pipe returns a function that creates the keys with redis-cli --pipe.
func (r *toolRun) pipe(keys int) func(*endpoint) error {
	return r.script(`"$cli" -p $port --pipe <` + filepath.Base(r.commandFile(keys)))
}

// must runs one command, and discards its reply.
func (p *endpoint) must(args ...string) error {
	_, err := p.do(args...)
	return err
}

// awaitInfo waits until INFO contains a line.
func (p *endpoint) awaitInfo(section, line string) error {
	for start := time.Now(); time.Since(start) < testcluster.Timeout; time.Sleep(2 * time.Millisecond) {
		if info, err := p.do("INFO", section); err != nil || strings.Contains(fmt.Sprint(info), "\n"+line+"\r") {
			return err
		}
	}
	return fmt.Errorf("INFO lacks %s after %s", line, testcluster.Timeout)
}

func (p *endpoint) checkKeys(want int) error {
	if got, err := p.do("DBSIZE"); got != int64(want) {
		return errors.Join(fmt.Errorf("%s has %v keys, expected %d", p.name, got, want), err)
	}
	return nil
}
