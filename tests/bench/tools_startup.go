package main

import (
	"errors"
	"os"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// startup measures restarts from an append-only file that holds the commands, and then from a rewritten one.
func (r *toolRun) startup(keys int) (err error) {
	aof := []string{"--appendonly", "yes", "--auto-aof-rewrite-percentage", "0"}
	specs := []peer.Spec{peer.Cached(r.cached, aof...), peer.Cached(r.cached, append(aof, "--value-compression", "yes")...), r.rivals[0].spec(aof...)}
	specs[0].Name, specs[1].Name = oneNodeName, oneNodeName+", compression"
	for i := range specs {
		if specs[i].Dir, err = os.MkdirTemp(r.dir, ""); err != nil {
			return err
		}
	}
	var servers lineup
	defer servers.close()
	if err := servers.addStandalone(specs); err != nil {
		return err
	}
	if err := forEach(servers, r.pipe(keys)); err != nil {
		return err
	}
	if err := r.restarts(servers, "AOF of commands", keys); err != nil {
		return err
	}
	err = forEach(servers, func(p *endpoint) error {
		return errors.Join(p.must("BGREWRITEAOF"), p.awaitInfo("persistence", "aof_rewrite_in_progress:0"))
	})
	if err != nil {
		return err
	}
	return r.restarts(servers, "rewritten AOF", keys)
}

func (r *toolRun) restarts(servers lineup, what string, keys int) error {
	_, err := inTurns(r.pairs, servers, func(p *endpoint) (none struct{}, err error) {
		if err := p.nodes[0].Stop(testcluster.Timeout); err != nil {
			return none, err
		}
		return none, r.measure(timing{what, p.name, "Startup with " + keysUnit(keys)}, func() error {
			if err := p.nodes[0].Restart(); err != nil {
				return err
			}
			return errors.Join(p.awaitInfo("persistence", "loading:0"), p.checkKeys(keys))
		})
	})
	return err
}
