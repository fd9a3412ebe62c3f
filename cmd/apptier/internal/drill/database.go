package drill

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cmd/apptier/internal/database"
	"github.com/cachedserver/cached/cmd/apptier/internal/stack"
)

// failover kills the database's primary while some look at pages and others buy. Its
// replica takes its place, and the primary comes back as the replica.
func failover(r *run) error {
	const photo = 77
	db, err := database.Open(r.ctx, database.Options{File: r.stack.DB})
	if err != nil {
		return err
	}
	defer db.Close()
	if err := db.Restock(r.ctx, photo, 100_000); err != nil {
		return err
	}
	_, before, err := db.Sold(r.ctx, photo)
	if err != nil {
		return err
	}
	b, err := r.buyers(4, photo)
	if err != nil {
		return err
	}
	pages := r.visitors(8, func(v, turn int) wish { return wish{path: fmt.Sprintf("/photo/%d", 1+(v*31+turn*17)%60)} }, 10*time.Millisecond)
	defer pages.stop()
	together, err := r.commits(db, "with")
	if err != nil {
		return err
	}

	b.start()
	defer b.stop()
	sleep(r.ctx, time.Second)
	primary, replica := r.databases()
	if primary == nil || replica == nil {
		return errors.New("the database primary or its replica is missing")
	}
	killed := time.Now()
	primary.Kill()
	if err := b.sellsAgain(killed); err != nil {
		return err
	}
	r.holdTime(primary.Name+" killed; "+replica.Name+" accepts orders again after", time.Since(killed), promoted)
	alone, err := r.commits(db, "without")
	if err != nil {
		return err
	}
	r.note("commit latency with / without a replica", fmt.Sprintf("%s / %s", short(together), short(alone)))
	if err := primary.Start(); err != nil {
		return err
	}
	sleep(r.ctx, 500*time.Millisecond) // it has to begin as one that is not there
	if err := r.stack.WaitDatabase(r.ctx); err != nil {
		return err
	}
	r.note(primary.Name+": time to rejoin as a replica", short(time.Since(killed)))
	pages.stop()
	pages.report(r)
	if err := db.Restock(r.ctx, photo, 50); err != nil { // the last ones
		return err
	}
	b.wg.Wait()
	return b.check(db, before)
}

// promoted is how long nobody can buy at most.
const promoted = 5 * time.Second

// databases are the server that accepts changes, and the other.
func (r *run) databases() (primary, replica *stack.Process) {
	for _, p := range r.stack.By(stack.RoleDatabase) {
		if p.Name == r.stack.Primary() {
			primary = p
		} else {
			replica = p
		}
	}
	return primary, replica
}

// commits measures a change's commit: the median of some.
func (r *run) commits(db *database.DB, name string) (time.Duration, error) {
	took := make([]time.Duration, 41)
	for i := range took {
		began := time.Now()
		stain := &database.Stain{Cache: "profile", Key: "thea"}
		if err := db.SetProfile(r.ctx, database.User{ID: 22, Name: "Thea " + name, City: "Texel", Bio: fmt.Sprint(i)}, stain); err != nil {
			return 0, err
		}
		took[i] = time.Since(began)
	}
	slices.Sort(took)
	return took[len(took)/2], nil
}

// buyers want one licence after the other of a photo. Who gets no answer, or a failure, asks
// again for the same.
type buyers struct {
	r       *run
	photo   int64
	cookies []string

	failed  atomic.Int64
	soldOut atomic.Bool

	mu     sync.Mutex // guards what follows
	orders []string   // that were acknowledged, by the names that they have in the database
	last   time.Time  // when the last of them was begun

	cancel context.CancelFunc
	wg     sync.WaitGroup
}

func (r *run) buyers(count int, photo int64) (*buyers, error) {
	b := &buyers{r: r, photo: photo}
	for i := range count {
		c, err := r.signIn(database.HandleOf(i), "")
		if err != nil {
			return nil, err
		}
		b.cookies = append(b.cookies, c)
	}
	return b, nil
}

func (b *buyers) start() {
	ctx, cancel := context.WithCancel(b.r.ctx)
	b.cancel = cancel
	for i := range b.cookies {
		b.wg.Go(func() {
			for n := 0; ctx.Err() == nil && !b.soldOut.Load(); n++ {
				b.buy(ctx, i, fmt.Sprintf("drill-request-%06d", n))
				sleep(ctx, 5*time.Millisecond)
			}
		})
	}
}

func (b *buyers) stop() {
	b.cancel()
	b.wg.Wait()
}

// buy asks until there is an answer.
func (b *buyers) buy(ctx context.Context, buyer int, request string) {
	for ctx.Err() == nil {
		began := time.Now()
		a, err := b.r.ask("POST", b.r.stack.URL(), fmt.Sprintf("/photo/%d/buy", b.photo), b.cookies[buyer], url.Values{"request": {request}})
		switch {
		case err == nil && a.bought():
			b.mu.Lock()
			b.orders, b.last = append(b.orders, fmt.Sprintf("%d:%s", buyer+1, request)), began
			b.mu.Unlock()
			return
		case err == nil && a.status == http.StatusConflict:
			b.soldOut.Store(true)
			return
		}
		b.failed.Add(1)
	}
}

// sellsAgain waits until an order was acknowledged that was begun after a time.
func (b *buyers) sellsAgain(after time.Time) error {
	for b.r.ctx.Err() == nil {
		b.mu.Lock()
		last := b.last
		b.mu.Unlock()
		if last.After(after) {
			return nil
		}
		sleep(b.r.ctx, 5*time.Millisecond)
	}
	return b.r.gaveUp("the site to accept orders again")
}

// check compares what buyers were told with what the database holds.
func (b *buyers) check(db *database.DB, before int64) error {
	orders, sold, err := db.Sold(b.r.ctx, b.photo)
	if err != nil {
		return err
	}
	p, err := db.Photo(b.r.ctx, b.photo)
	if err != nil {
		return err
	}
	lost := 0
	for _, o := range b.orders {
		there, err := db.Ordered(b.r.ctx, o, b.photo)
		if err != nil {
			return err
		}
		if !there {
			lost++
		}
	}
	told := int64(len(b.orders))
	b.r.hold("acknowledged orders lost", fmt.Sprintf("%d of %d", lost, told), "0", lost == 0 && told > 0)
	b.r.hold("licences sold, orders stored, orders acknowledged", fmt.Sprintf("%d, %d, %d", sold-before, orders, told), "equal numbers",
		sold-before == told && orders == told)
	b.r.hold("licences left when the photo is sold out", p.Left(), "0", p.Left() == 0)
	b.r.hold("errors seen by buyers", b.failed.Load(), "0", b.failed.Load() == 0)
	return nil
}
