package drill

import (
	"strconv"
	"time"
)

// growCache grows the cache from three nodes to six while signed-in users browse, buy and upload.
func growCache(r *run) error {
	cookies, err := r.signInUsers(6)
	if err != nil {
		return err
	}
	l := r.visitors(len(cookies), tour(cookies), 25*time.Millisecond)
	defer l.stop()
	u := &uploader{r: r, jobs: 3, span: 2 * time.Second}
	err = r.withNumberedJobs(func() error {
		return repeatDuring(r.doubleCache, func(int) error { return u.send() })
	})
	if err != nil {
		return err
	}
	l.stop()
	l.report(r)
	return r.checkUploads(u.answered.Load())
}

// doubleCache adds three nodes, and lets the load run on both the old and the new layout.
func (r *run) doubleCache() error {
	steady := time.Duration(r.some(10)) * time.Second
	sleep(r.ctx, steady)
	if err := r.checkLayout("before", 1, 3); err != nil {
		return err
	}
	began := time.Now()
	if err := r.stack.GrowCache(r.ctx, 6); err != nil {
		return err
	}
	r.note("time to add the nodes, split and rebalance", short(time.Since(began)))
	sleep(r.ctx, steady)
	return r.checkLayout("after", 16, 6)
}

func (r *run) checkLayout(when string, partitions, nodes int) error {
	l, err := r.stack.Layout(r.ctx)
	if err != nil {
		return err
	}
	r.hold("partitions "+when+" growth", l.Partitions, strconv.Itoa(partitions), l.Partitions == partitions)
	r.hold("nodes with replicas "+when+" growth", l.Nodes, strconv.Itoa(nodes), l.Nodes == nodes)
	return nil
}
