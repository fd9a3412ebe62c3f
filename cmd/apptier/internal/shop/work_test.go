package shop

import (
	"bytes"
	"context"
	"image/jpeg"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/client/cachetest"
	"github.com/cachedserver/cached/cmd/apptier/internal/database"
	"github.com/cachedserver/cached/cmd/apptier/internal/files"
	"github.com/cachedserver/cached/cmd/apptier/internal/picture"
)

// open makes a shop with a database and a folder of its own.
func open(t *testing.T, c *client.Client) (s *Shop, folder string) {
	t.Helper()
	db, err := database.Open(t.Context(), database.Options{File: filepath.Join(t.TempDir(), "db")})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	if err := db.Seed(t.Context(), 3, "hash"); err != nil {
		t.Fatal(err)
	}
	folder = t.TempDir()
	return New(db, Clients{c, c}, files.Folder(folder), slog.New(slog.DiscardHandler), "test:", nil), folder
}

func upload(t *testing.T, s *Shop, id string) {
	t.Helper()
	file, err := picture.JPEG("sea", 1, 600, 400)
	if err != nil {
		t.Fatal(err)
	}
	err = s.Upload(t.Context(), database.Upload{ID: id, Artist: 1, Title: id, Price: 100}, picture.Edit{Crop: "square"}, file)
	if err != nil {
		t.Fatal(err)
	}
}

// await waits until an upload is a photo, or has failed.
func await(t *testing.T, s *Shop, id string) database.Upload {
	t.Helper()
	for range 600 {
		u, err := s.db.Upload(t.Context(), id)
		if err != nil {
			t.Fatal(err)
		}
		if u.Photo != 0 || u.Failed != "" {
			return u
		}
		time.Sleep(50 * time.Millisecond)
	}
	t.Fatalf("nothing came of upload %s", id)
	return database.Upload{}
}

// TestAnUploadOutlivesItsJob: the cache loses the queue, and the database still knows what is to be done.
func TestAnUploadOutlivesItsJob(t *testing.T) {
	c := cachetest.NewServer(t).Client()
	s, _ := open(t, c)
	upload(t, s, "a")
	upload(t, s, "b")
	if _, err := c.Do(t.Context(), "FLUSHALL"); err != nil {
		t.Fatal(err)
	}
	if err := s.sweep(t.Context(), 0); err != nil {
		t.Fatal(err)
	}
	if err := s.sweep(t.Context(), 0); err != nil { // the queue is not empty now: no second jobs
		t.Fatal(err)
	}
	if j, err := s.Jobs(t.Context()); err != nil || j.Uploads.Waiting != 2 {
		t.Errorf("jobs after the sweep: %+v, %v", j, err)
	}
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- s.Work(ctx) }()
	for _, id := range []string{"a", "b"} {
		if u := await(t, s, id); u.Photo == 0 {
			t.Errorf("upload %s: %+v", id, u)
		}
	}
	stop()
	if err := <-done; err != nil {
		t.Error(err)
	}
}

func TestSomebodyWhoSendsTooMuchHasToWait(t *testing.T) {
	srv := cachetest.NewServer(t)
	s, _ := open(t, srv.Client())
	for i := range UploadsAMinute + 2 {
		if may := s.MayUpload(t.Context(), 1); may != (i < UploadsAMinute) {
			t.Errorf("picture %d: %v", i+1, may)
		}
	}
	if !s.MayUpload(t.Context(), 2) {
		t.Error("another user has to wait, too")
	}
	srv.Advance(time.Minute + time.Second)
	if !s.MayUpload(t.Context(), 1) {
		t.Error("after a minute nothing more is taken")
	}
}

// TestAPhotographerLearnsOfADeadLetter: what no worker can do is not tried for ever.
func TestAPhotographerLearnsOfADeadLetter(t *testing.T) {
	c := cachetest.NewServer(t).Client()
	s, _ := open(t, c)
	upload(t, s, "a")
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	err := client.NewQueue(c, UploadQueue("test:"), client.JSON[uploadJob](), client.QueuePolicy{}).
		Work(ctx, func(context.Context, client.Job[uploadJob]) error { stop(); return client.ErrNoRetry })
	if err != nil {
		t.Fatal(err)
	}
	if err := s.sweep(t.Context(), 0); err != nil {
		t.Fatal(err)
	}
	j, err := s.Jobs(t.Context())
	if u := await(t, s, "a"); err != nil || u.Failed == "" || j.Uploads != (client.QueueStats{}) {
		t.Errorf("%+v, left %+v, %v", u, j, err)
	}
}

// TestLeftoverUploadsArePublishedWithoutWorkers also checks that a lost file is rendered again from the original.
func TestLeftoverUploadsArePublishedWithoutWorkers(t *testing.T) {
	s, folder := open(t, nil)
	upload(t, s, "a")
	var wg sync.WaitGroup
	t.Cleanup(wg.Wait)
	wg.Go(func() { s.PublishLeftovers(t.Context(), 0) })
	u := await(t, s, "a")
	if u.Photo == 0 {
		t.Fatalf("%+v", u)
	}
	small, err := filepath.Glob(filepath.Join(folder, "*400x400.jpg"))
	if err != nil || len(small) != 1 {
		t.Fatalf("files %q, %v", small, err)
	}
	for range 2 {
		b, err := s.Image(t.Context(), u.Photo, "s")
		if err != nil {
			t.Fatal(err)
		}
		if c, err := jpeg.DecodeConfig(bytes.NewReader(b)); err != nil || c.Width != 400 || c.Height != 400 {
			t.Errorf("%+v, %v", c, err)
		}
		if err := os.Remove(small[0]); err != nil {
			t.Error(err)
		}
	}
}

// TestAPictureIsMadeOnceForAllWhoWait, also where no cache brings them together.
func TestAPictureIsMadeOnceForAllWhoWait(t *testing.T) {
	s, folder := open(t, nil)
	made := &countingStore{Store: files.Folder(folder)}
	s.files = made
	var wg sync.WaitGroup
	for range 20 {
		wg.Go(func() {
			if _, err := s.Image(t.Context(), 1, "s"); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	if n := made.puts.Load(); n > int64(cap(s.drawing)) {
		t.Errorf("it was made %d times", n)
	}
}

// countingStore counts the files that are written.
type countingStore struct {
	files.Store
	puts atomic.Int64
}

func (c *countingStore) Put(ctx context.Context, name string, b []byte) error {
	c.puts.Add(1)
	return c.Store.Put(ctx, name, b)
}
