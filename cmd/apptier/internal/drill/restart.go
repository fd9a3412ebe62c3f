package drill

import (
	"fmt"
	"log/slog"
	"strconv"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/cmd/apptier/internal/access"
)

// restartCache overfills the cache, and then kills and restarts all its nodes together. The sessions and the parked jobs
// are the coldest keys, so they would be evicted first, and only the write-ahead log can bring them back.
func restartCache(r *run) error {
	cookies, err := r.signInUsers(r.some(1000))
	if err != nil {
		return err
	}
	c, err := r.stack.Dial(r.ctx, 1, access.Worker, client.WithLogger(slog.New(slog.DiscardHandler)))
	if err != nil {
		return err
	}
	defer c.Close()

	parked, jobs := client.NewQueue(c, r.stack.Space()+"parked", client.JSON[int](), client.QueuePolicy{}), r.some(5000)
	err = inParallel(jobs, 8, func(i int) error {
		_, err := parked.Put(r.ctx, i)
		return err
	})
	if err != nil {
		return err
	}

	// Other jobs are in flight the whole time.
	err = r.withNumberedJobs(func() error {
		if err := r.overfill(); err != nil {
			return err
		}
		return r.crashNodes()
	})
	if err != nil {
		return err
	}

	stats, err := parked.Stats(r.ctx)
	if err != nil {
		return err
	}
	r.hold("parked jobs that are still queued", stats.Waiting, strconv.Itoa(jobs), stats.Waiting == int64(jobs))
	lost, err := r.countLost(cookies)
	r.hold("sessions lost", fmt.Sprintf("%d of %d", lost, len(cookies)), "0", lost == 0)
	return err
}

// crashNodes kills all cache nodes, and starts them when none is left.
func (r *run) crashNodes() error {
	nodes := r.stack.Nodes()
	for _, n := range nodes {
		n.Kill()
	}
	for _, n := range nodes {
		<-n.Done()
	}

	began := time.Now()
	for _, n := range nodes {
		if err := n.Start(); err != nil {
			return err
		}
	}
	err := r.stack.WaitCache(r.ctx)
	r.note("time to restart all nodes", short(time.Since(began)))
	return err
}
