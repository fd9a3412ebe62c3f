package shop

import (
	"context"
	"errors"
	"fmt"
	"image"
	"strings"
	"time"

	"github.com/cachedserver/cached/cmd/apptier/internal/database"
	"github.com/cachedserver/cached/cmd/apptier/internal/files"
	"github.com/cachedserver/cached/cmd/apptier/internal/picture"
	"github.com/cachedserver/cached/cmd/apptier/internal/request"
)

// Sizes are the widths that photos are rendered in.
var Sizes = map[string]int{"s": 480, "l": 1400}

// rendition is a photo as a file that pages show.
type rendition struct {
	photo database.Photo
	size  string
}

func (r rendition) bounds() (w, h int) {
	w = min(Sizes[r.size], r.photo.Width)
	return w, max(1, w*r.photo.Height/max(r.photo.Width, 1))
}

// file is named by what is in it, so that it never changes.
func (r rendition) file() string {
	w, h := r.bounds()
	return fmt.Sprintf("%s-%d-%dx%d.jpg", strings.ReplaceAll(r.photo.Scene, ":", "-"), r.photo.Seed, w, h)
}

// ImageFile returns the name of the file that holds a photo in the given size.
func ImageFile(p database.Photo, size string) string { return rendition{p, size}.file() }

// renditionJob has a worker make a file that is missing.
type renditionJob struct {
	Request string // the visitor's, who waits for it
	Photo   int64
	Size    string
}

// Image returns a photo as a JPEG of the named size: from the cache, else the finished file.
func (s *Shop) Image(ctx context.Context, id int64, size string) ([]byte, error) {
	p, err := s.Photo(ctx, id)
	if err != nil {
		return nil, err
	}
	r := rendition{p, size}
	return read(ctx, s, s.images, r.file(), func(ctx context.Context) ([]byte, []string, error) {
		b, err := s.finished(ctx, r)
		return b, nil, err
	})
}

// finished returns a rendition's file. One that is missing is made by a worker. If there is none, or it
// takes too long, this process makes it.
func (s *Shop) finished(ctx context.Context, r rendition) ([]byte, error) {
	b, err := s.files.Get(ctx, r.file())
	if err == nil {
		return b, nil
	}
	if errors.Is(err, files.ErrNone) && s.HasWorkers(ctx) {
		if b, err := s.byWorker(ctx, r); err == nil {
			return b, nil
		}
	}
	select {
	case s.drawing <- struct{}{}:
		defer func() { <-s.drawing }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if b, err := s.files.Get(ctx, r.file()); err == nil {
		return b, nil // somebody else has waited for the same
	}
	return s.render(ctx, r)
}

// Who waits for a worker looks for its file so often, and for so long: what is left of a load's time
// (Policy.LoadTimeout) is enough to make it here.
const (
	lookEvery = 20 * time.Millisecond
	lookFor   = 10 * time.Second
)

func (s *Shop) byWorker(ctx context.Context, r rendition) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, lookFor)
	defer cancel()
	if _, err := s.renditions.Put(ctx, renditionJob{request.ID(ctx), r.photo.ID, r.size}); err != nil {
		return nil, err
	}
	tick := time.NewTicker(lookEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-tick.C:
		}
		if b, err := s.files.Get(ctx, r.file()); !errors.Is(err, files.ErrNone) {
			return b, err
		}
	}
}

// render makes a rendition's file, and returns what is in it though it could not be stored.
func (s *Shop) render(ctx context.Context, r rendition) ([]byte, error) {
	img, err := s.draw(ctx, r)
	if err != nil {
		return nil, err
	}
	b, err := picture.Encode(img)
	if err != nil {
		return nil, err
	}
	if err := s.files.Put(ctx, r.file(), b); err != nil {
		s.log.WarnContext(ctx, "failed to store a rendered image", "photo", r.photo.ID, "err", err)
	}
	return b, nil
}

func (s *Shop) draw(ctx context.Context, r rendition) (image.Image, error) {
	w, h := r.bounds()
	id, sent := strings.CutPrefix(r.photo.Scene, database.UploadScene)
	if !sent {
		return picture.Draw(r.photo.Scene, r.photo.Seed, w, h), nil
	}
	u, err := s.db.Upload(ctx, id)
	if err != nil {
		return nil, err
	}
	img, err := s.develop(ctx, u)
	if err != nil {
		return nil, err
	}
	return picture.Scale(img, w, h), nil
}
