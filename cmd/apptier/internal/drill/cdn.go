package drill

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cmd/apptier/internal/database"
	"github.com/cachedserver/cached/cmd/apptier/internal/files"
	"github.com/cachedserver/cached/cmd/apptier/internal/shop"
	"github.com/cachedserver/cached/cmd/apptier/internal/stack"
)

// cdn checks the edges. It counts fetches at the web servers, so it does not rely on what the edges report.
func cdn(r *run) error {
	if err := r.overfill(); err != nil {
		return err
	}
	share, err := r.originShare()
	if err != nil {
		return err
	}
	r.hold("image requests served by the CDN alone", fmt.Sprintf("%.1f %%", 100-share), "at least 95 %", share <= 5)
	for _, step := range []func() error{r.coldImage, r.purgeImage, r.killEdges, r.killOrigins} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

func imagePath(photo int) string { return fmt.Sprintf("/img/%d/s.jpg?v=1", photo) }

// getIn returns the content at a path, as a visitor of one region receives it.
func (r *run) getIn(region int, path string) ([]byte, error) {
	return r.getFrom(r.stack.URL(), region, path)
}

// getFromEdge is getIn without the load balancer, which bypasses an edge that is too busy for its health check.
func (r *run) getFromEdge(region int, path string) ([]byte, error) {
	return r.getFrom("http://"+r.stack.Edges()[region-1].Addr, region, path)
}

func (r *run) getFrom(server string, region int, path string) ([]byte, error) {
	a, err := r.ask("GET", server, path, "", nil, "Cookie", fmt.Sprint("region=", region))
	if err == nil && a.status != http.StatusOK {
		err = fmt.Errorf("GET %s returned HTTP status %d in region %d", path, a.status, region)
	}
	return a.body, err
}

// originImages runs requests 0 to n-1 with the given concurrency, and counts the images that the web servers deliver.
func (r *run) originImages(n, concurrency int, request func(i int) ([]byte, error)) (int64, error) {
	before, err := r.figures()
	if err != nil {
		return 0, err
	}
	failed := inParallel(n, concurrency, func(i int) error {
		_, err := request(i)
		return err
	})
	after, err := r.figures()
	return after.Images - before.Images, cmp.Or(failed, err)
}

// originShare returns the percentage of Zipf-distributed image requests that reach a web server after a warm-up.
func (r *run) originShare() (share float64, err error) {
	zipf := rand.NewZipf(rand.New(rand.NewPCG(1, 1)), 1.1, 1, uint64(r.some(200)-1))
	photos := make([]int, r.some(4000))
	for range 2 { // the first round is the warm-up
		for i := range photos {
			photos[i] = 1 + int(zipf.Uint64())
		}
		n, err := r.originImages(len(photos), 4, func(i int) ([]byte, error) { return r.getIn(1+i%r.stack.Regions(), imagePath(photos[i])) })
		if err != nil {
			return 0, err
		}
		share = 100 * float64(n) / float64(len(photos))
	}
	return share, nil
}

func (r *run) coldImage() error {
	const photo, requests = 222, 1000
	n, err := r.originImages(requests, requests, func(int) ([]byte, error) { return r.getFromEdge(1, imagePath(photo)) })
	if err != nil {
		return err
	}
	r.hold("origin fetches, 1,000 requests for a new image", n, "1", n == 1)
	regions := r.stack.Regions()
	n, err = r.originImages(10, 1, func(i int) ([]byte, error) { return r.getFromEdge(1+i%regions, "/img/1/s.jpg?v=2") })
	r.hold("origin fetches for a new image version", n, "1 per region", n == int64(regions))
	return err
}

// purgeImage repeatedly replaces an image's file and purges its URL, while visitors request it.
func (r *run) purgeImage() error {
	var photo database.Photo
	token, err := os.ReadFile(r.stack.PurgeTokenFile())
	row, rowErr := r.getIn(1, "/api/photo/1")
	content, imageErr := r.getIn(1, imagePath(1))
	refused, purgeErr := r.ask("PURGE", r.stack.URL(), imagePath(1), "", nil, "Authorization", "Bearer wrong")
	if err := cmp.Or(err, rowErr, imageErr, purgeErr, json.Unmarshal(row, &photo)); err != nil {
		return err
	}
	r.hold("status of a purge with a wrong token", refused.status, "401", refused.status == http.StatusUnauthorized)
	defer r.visitors(4, func(int, int) wish { return wish{path: imagePath(1)} }, 5*time.Millisecond).stop()
	const reads = 40
	rounds, stale := r.some(20), new(atomic.Int64)
	for range rounds {
		content = append(content, 0)
		if err := files.Folder(r.stack.Pictures()).Put(r.ctx, shop.ImageFile(photo, "s"), content); err != nil {
			return err
		}
		a, err := r.ask("PURGE", r.stack.URL(), "/img/1/s.jpg", "", nil, "Authorization", "Bearer "+string(token))
		if err != nil || a.status != http.StatusOK {
			return cmp.Or(err, fmt.Errorf("the CDN purge request returned HTTP status %d", a.status))
		}
		err = together(reads, func(i int) error {
			got, err := r.getIn(1+i%r.stack.Regions(), imagePath(1))
			if !bytes.Equal(got, content) {
				stale.Add(1)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	r.hold("stale images after a purge", fmt.Sprintf("%d of %d", stale.Load(), rounds*reads), "0", stale.Load() == 0)
	return nil
}

func (r *run) killEdges() error {
	r.imagesWithout("the edges", r.stack.Edges())
	for _, p := range r.stack.Edges() {
		if err := p.Start(); err != nil {
			return err
		}
	}
	return r.stack.WaitPages(r.ctx)
}

func (r *run) killOrigins() error {
	r.imagesWithout("the origins", r.stack.Webs())
	return nil
}

// imagesWithout kills processes while visitors request popular images.
func (r *run) imagesWithout(what string, processes []*stack.Process) {
	l := r.visitors(8, func(v, turn int) wish { return wish{path: imagePath(1 + (v+turn)%3)} }, 2*time.Millisecond)
	r.awaitRequests(l, 100)
	for _, p := range processes {
		p.Kill()
		<-p.Done()
	}
	r.awaitRequests(l, r.some(3000))
	l.stop()
	r.hold("failed images with "+what+" killed", fmt.Sprintf("%d of %d", l.failed.Load(), l.pages.Load()), "0", l.failed.Load() == 0 && r.ctx.Err() == nil)
}

// awaitRequests waits until a load has made n more requests.
func (r *run) awaitRequests(l *load, n int) {
	for goal := l.pages.Load() + int64(n); l.pages.Load() < goal && r.ctx.Err() == nil; {
		sleep(r.ctx, 10*time.Millisecond)
	}
}
