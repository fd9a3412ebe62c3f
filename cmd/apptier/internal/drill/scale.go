package drill

import (
	"fmt"
	"time"

	"github.com/cachedserver/cached/cmd/apptier/internal/browser"
	"github.com/cachedserver/cached/cmd/apptier/internal/picture"
	"github.com/cachedserver/cached/cmd/apptier/internal/stack"
)

// gain is what a stage is there for: a figure that it has to bring down.
type gain struct {
	what    string
	measure func(*run) (float64, error)
	share   float64 // of the figure before, that is left at most
	timed   bool    // it is a time, which is not judged on a machine that is too busy
}

// gains are those of the stages from the second on.
func gains() []gain {
	return []gain{
		{"queries per page", (*run).queriesAPage, 0.2, false},
		{"failed pages while web-1 is killed and restarted", (*run).killWeb, 0, false},
		{"users without their session while cache-1 is down (out of 20)", (*run).killCache, 0, false},
		{"upload response time in ms", (*run).uploadWait, 0.5, true},
		{"failed pages while region 1 is down", (*run).killRegion, 0, false},
		{"image requests that reach a web server, in %", (*run).originShare, 0.05, false},
		{"photos and orders in the largest database, in %", (*run).largestShare, 0.4, false},
	}
}

// scale goes the way from one server to the last stage under the same visitors, and measures
// before and after each stage what it is there for.
func scale(r *run) error {
	l := r.visitors(6, func(v, turn int) wish { return wish{path: fmt.Sprintf("/photo/%d", 1+(v*7+turn*3)%40)} }, 20*time.Millisecond)
	defer l.stop()
	var expected int64 // failures of the pages that a kill is to bring
	for _, g := range gains() {
		try := func() (float64, error) {
			failed := l.failed.Load()
			v, err := g.measure(r)
			expected += l.failed.Load() - failed
			return v, err
		}
		r.load = l
		before, err := try()
		if err != nil {
			return err
		}
		began := time.Now()
		if err := r.stack.Grow(r.ctx); err != nil {
			return err
		}
		name := stack.Stages()[r.stack.Stage()-1].Name
		r.note(fmt.Sprintf("stage %d: %s", r.stack.Stage(), name), fmt.Sprint("added in ", short(time.Since(began))))
		after, err := try()
		if err != nil {
			return err
		}
		gained := before > 0 && after <= g.share*before
		change, want := fmt.Sprintf("%.4g -> %.4g", before, after), fmt.Sprintf("a drop of at least %.0f %%", 100*(1-g.share))
		if g.share == 0 {
			want = "a drop to 0"
		}
		if g.timed && !gained && r.busy.err() != nil {
			r.note("  "+g.what, fmt.Sprintf("%-12s [SKIP] expected %s, but %v", change, want, ErrBusy))
			continue
		}
		r.hold("  "+g.what, change, want, gained)
	}
	l.stop()
	r.note("pages", l.pages.Load())
	failed := l.failed.Load() - expected
	r.hold("failed pages while adding stages", failed, "0", failed == 0)
	if fault := l.lastFault.Load(); fault != nil {
		r.note("last failure", fault)
	}
	return nil
}

// queriesAPage counts for a moment.
func (r *run) queriesAPage() (float64, error) {
	sleep(r.ctx, 500*time.Millisecond) // a new cache is filled
	before, err := r.figures()
	if err != nil {
		return 0, err
	}
	sleep(r.ctx, time.Second)
	after, err := r.figures()
	return float64(after.Database.Reads-before.Database.Reads) / float64(max(1, after.Requests-before.Requests)), err
}

// killWeb counts the pages that fail.
func (r *run) killWeb() (float64, error) {
	failed, web := r.load.failed.Load(), r.stack.Webs()[0]
	web.Kill()
	sleep(r.ctx, time.Second)
	if err := web.Start(); err != nil {
		return 0, err
	}
	err := r.stack.WaitWeb(r.ctx, web)
	sleep(r.ctx, 200*time.Millisecond) // pages that were under way have their answers
	return float64(r.load.failed.Load() - failed), err
}

// killCache signs people in, kills a node, and counts the sessions that cannot be used while it is down.
func (r *run) killCache() (float64, error) {
	cookies, err := r.signInUsers(20)
	if err != nil {
		return 0, err
	}
	node := r.stack.Nodes()[0]
	node.Kill()
	<-node.Done()
	lost, err := r.countLost(cookies)
	if err == nil {
		err = node.Start()
	}
	if err == nil {
		err = r.stack.WaitCache(r.ctx)
	}
	return float64(lost), err
}

// killRegion counts the pages that fail. It then brings the region back.
func (r *run) killRegion() (float64, error) {
	failed := r.load.failed.Load()
	r.stack.KillRegion(1)
	sleep(r.ctx, 2*time.Second)
	err := r.stack.StartRegion(r.ctx, 1)
	sleep(r.ctx, 200*time.Millisecond) // pages that were under way have their answers
	return float64(r.load.failed.Load() - failed), err
}

// uploadWait uploads a picture and returns how long the longest answer took until it was a
// photo, in milliseconds.
func (r *run) uploadWait() (float64, error) {
	file, err := picture.JPEG("dunes", 1, 1200, 800)
	if err != nil {
		return 0, err
	}
	b := browser.New(r.stack.URL(), r.http.Transport)
	if err := b.SignIn(r.ctx, "ingrid", stack.Password); err != nil {
		return 0, err
	}
	longest, err := b.Upload(r.ctx, "Dunes", "Texel", file)
	return float64(longest) / float64(time.Millisecond), err
}
