package main

import (
	"fmt"
	"strconv"

	"github.com/cachedserver/cached/internal/test/peer"
)

var purgeSizes = []int{3_000, 30_000}

// purgeScript empties a queue as BullMQ's drain does: it deletes the hash of each job, and then the list of their IDs.
const purgeScript = `local ids = redis.call('LRANGE', KEYS[1], 0, -1)
for _, id in ipairs(ids) do redis.call('DEL', 'job:' .. id) end
redis.call('DEL', KEYS[1])
return #ids`

// purge measures one script that deletes all jobs of a queue.
func (r *toolRun) purge(jobs int) error {
	var servers lineup
	defer servers.close()
	if err := servers.addStandalone([]peer.Spec{r.rivals[0].spec(), peer.Cached(r.cached)}); err != nil {
		return err
	}
	servers[1].name = oneNodeName
	if err := r.addShapes(&servers, []clusterShape{onePartition}, 0); err != nil {
		return err
	}

	queue := &expander{load: commandLoad{size: 200, keys: jobs}}
	_, err := inTurns(r.pairs, servers, func(p *endpoint) (none struct{}, err error) {
		if err := p.sendEach(queue, "HSET job:$i name mail data $v timestamp $k", "LPUSH wait $i"); err != nil {
			return none, err
		}
		err = r.measure(timing{"script that purges a queue", p.name, grouped(strconv.Itoa(jobs)) + " jobs, ms"}, func() error {
			purged, err := p.do("EVAL", purgeScript, "1", "wait")
			if err == nil && purged != int64(jobs) {
				return fmt.Errorf("the script purged %v jobs, expected %d", purged, jobs)
			}
			return err
		})
		if err != nil {
			return none, err
		}
		p.settle()
		return none, p.checkKeys(0)
	})
	return err
}
