package drill

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/cmd/apptier/internal/access"
	"github.com/cachedserver/cached/cmd/apptier/internal/browser"
	"github.com/cachedserver/cached/cmd/apptier/internal/database"
	"github.com/cachedserver/cached/cmd/apptier/internal/picture"
	"github.com/cachedserver/cached/cmd/apptier/internal/shop"
	"github.com/cachedserver/cached/cmd/apptier/internal/stack"
	"github.com/cachedserver/cached/internal/errtext"
)

// queue has photographers upload pictures while workers die, and a leader of the cluster: each picture
// becomes one photo.
func queue(r *run) error {
	jobs, span := 200, 30*time.Second
	if r.short {
		jobs, span = 20, 6*time.Second
	}
	began := time.Now()
	u := &uploader{r: r, jobs: jobs, span: span}
	sent := make(chan error, 1)
	go func() { sent <- u.send() }()
	k := &killer{r: r}
	for turn := 0; turn < leastKills || u.answered.Load() < int64(jobs) && len(sent) == 0; turn++ {
		if err := k.kill(turn); err != nil {
			return err
		}
	}
	if err := <-sent; err != nil {
		return err
	}
	if err := r.checkUploads(int64(jobs)); err != nil {
		return err
	}
	r.note("workers killed", k.killed)
	r.note("time to process all uploads", short(time.Since(began)))
	r.hold("workers that died before acknowledging a job", k.between, "at least 1", k.between > 0)
	return nil
}

// leastKills are a worker that dies between commit and acknowledgement, the leader, and a worker at any time.
const leastKills = 3

// uploader sends pictures, evenly over a time.
type uploader struct {
	r        *run
	jobs     int
	span     time.Duration
	answered atomic.Int64 // uploads that were answered 202
}

func (u *uploader) send() error {
	file, err := picture.JPEG("dunes", 1, 600, 400)
	if err != nil {
		return err
	}
	people := make([]*browser.Browser, 5)
	for i := range people {
		people[i] = browser.New(u.r.stack.URL(), u.r.http.Transport)
		if err := people[i].SignIn(u.r.ctx, database.HandleOf(i), stack.Password); err != nil {
			return err
		}
	}
	began := time.Now()
	return inParallel(u.jobs, len(people), func(i int) error {
		sleep(u.r.ctx, time.Until(began.Add(u.span*time.Duration(i)/time.Duration(u.jobs))))
		a, err := people[i%len(people)].SendPicture(u.r.ctx, fmt.Sprint("Dune ", i), "Texel", file)
		if err == nil && a.Status != http.StatusAccepted {
			err = fmt.Errorf("photo upload %d returned HTTP status %d, expected 202", i, a.Status)
		}
		if err == nil {
			u.answered.Add(1)
		}
		return err
	})
}

// killer kills a worker every two seconds, and once the node that leads the queue.
type killer struct {
	r       *run
	killed  int
	between int // of them, those that had a photo committed and the job not acknowledged
}

const killEvery = 2 * time.Second

func (k *killer) kill(turn int) error {
	next := time.Now().Add(killEvery)
	defer func() { sleep(k.r.ctx, time.Until(next)) }()
	if turn == 1 && len(k.r.stack.Nodes()) > 0 {
		return k.r.killLeader()
	}
	workers := k.r.stack.Workers()
	w := workers[turn%len(workers)]
	if turn%2 == 0 {
		if _, err := k.r.ask("POST", "http://"+w.Addr, "/internal/fault?name=crash-after-commit", "", url.Values{}); err != nil {
			return err
		}
		patience := 2 * killEvery
		if k.between == 0 {
			patience = 10 * killEvery // one has to
		}
		select {
		case <-w.Done():
			k.between++
		case <-time.After(patience): // it had nothing to do
		case <-k.r.ctx.Done():
		}
	}
	w.Kill()
	<-w.Done()
	k.killed++
	return w.Start()
}

// killLeader kills the node that leads the partition of the uploads' queue, and brings it back.
func (r *run) killLeader() error {
	node, err := r.leaderOf(shop.UploadQueue(r.stack.Space()))
	if err != nil {
		return err
	}
	r.note("node killed (leader of the queue's partition)", node.Name)
	node.Kill()
	<-node.Done()
	return node.Start()
}

// leaderOf is the node that leads the partition of a key.
func (r *run) leaderOf(key string) (*stack.Process, error) {
	w, err := r.stack.DialNode(r.ctx, r.stack.Nodes()[0].Addr, access.Admin)
	if err != nil {
		return nil, err
	}
	defer w.Close()
	v, err := w.Do(r.ctx, "CLUSTER", "KEYSLOT", key)
	if err != nil {
		return nil, err
	}
	slot, err := v.Int()
	if err != nil {
		return nil, err
	}
	ranges, err := w.Do(r.ctx, "CLUSTER", "SLOTS")
	if err != nil {
		return nil, err
	}
	port, err := leaderPort(ranges, slot)
	if err != nil {
		return nil, err
	}
	for _, n := range r.stack.Nodes() {
		if _, have, _ := net.SplitHostPort(n.Addr); have == strconv.FormatInt(port-1000, 10) { // it tells the port for cluster clients
			return n, nil
		}
	}
	return nil, fmt.Errorf("CLUSTER SLOTS maps slot %d to port %d, but none of the drill's cache nodes uses that port", slot, port)
}

// leaderPort looks a slot up in an answer of CLUSTER SLOTS.
func leaderPort(ranges client.Value, slot int64) (int64, error) {
	list, err := ranges.Array()
	if err != nil {
		return 0, err
	}
	for _, one := range list {
		r, err := one.Array()
		if err != nil {
			return 0, errtext.Reword(err, "cannot parse the reply to CLUSTER SLOTS: a slot range is not an array")
		}
		if len(r) < 3 {
			return 0, errors.New("cannot parse the reply to CLUSTER SLOTS: a slot range lists no node")
		}
		from, _ := r[0].Int()
		to, _ := r[1].Int()
		if leader, err := r[2].Array(); err == nil && len(leader) > 1 && from <= slot && slot <= to {
			return leader[1].Int()
		}
	}
	return 0, fmt.Errorf("CLUSTER SLOTS lists no leader for slot %d", slot)
}

// swept is how long after the queue is empty an upload may wait whose job was not put, since the leader was being killed.
const swept = 30 * time.Second

// awaitJobs waits until the queue is empty, so that also what dead workers had at hand was handled again, and
// all uploads are photos.
func (r *run) awaitJobs(db *database.DB, uploads int64) error {
	quiet := slog.New(slog.DiscardHandler)
	c, err := r.stack.Dial(r.ctx, 1, access.Worker, client.WithLogger(quiet))
	if err != nil {
		return err
	}
	defer c.Close()
	s := shop.New(db, shop.Clients{Cache: c, State: c}, nil, quiet, r.stack.Space(), nil)
	for busy := time.Now(); r.ctx.Err() == nil; sleep(r.ctx, 200*time.Millisecond) {
		j, err := s.Jobs(r.ctx)
		if j.Uploads.Oldest = 0; err != nil || j.Uploads != (client.QueueStats{}) {
			busy = time.Now()
			continue
		}
		_, published, err := db.Published(r.ctx)
		if err != nil || published >= uploads || time.Since(busy) > swept { // the bounds tell
			return err
		}
	}
	return r.gaveUp("the job queue to drain")
}
