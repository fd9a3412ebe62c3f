package shop

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"image"
	"strconv"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/cmd/apptier/internal/database"
	"github.com/cachedserver/cached/cmd/apptier/internal/picture"
	"github.com/cachedserver/cached/cmd/apptier/internal/request"
)

// uploadJob has a worker make a photo of a picture that was sent. Its ID is the upload's.
type uploadJob struct {
	Request string // by which the picture was sent
	Upload  string
}

// UploadQueue names the queue of uploads; its keys are in the slot of that name.
func UploadQueue(space string) string { return space + "uploads" }

func renditionQueue(space string) string { return space + "renditions" }

// original is the file that was sent. It is read by workers and never served.
func original(upload string) string { return "original-" + upload }

// UploadsAMinute is how many pictures a user may send.
const UploadsAMinute = 60

// MayUpload counts what a user sends, and tells whether it is few enough. While nobody counts, it is.
func (s *Shop) MayUpload(ctx context.Context, user int64) bool {
	if s.client == nil {
		return true
	}
	ok, err := s.state.Allow(ctx, s.sent+strconv.FormatInt(user, 10), UploadsAMinute, time.Minute)
	return ok || err != nil
}

// Upload takes a picture that picture.Check has passed. Once it returns, the picture is stored and will
// become a photo, whatever happens to the cache: the row is what counts, and the job only says that there
// is one (see sweep).
func (s *Shop) Upload(ctx context.Context, u database.Upload, e picture.Edit, b []byte) error {
	edit, err := json.Marshal(e)
	if err != nil {
		return err
	}
	u.Edit = string(edit)
	if err := s.files.Put(ctx, original(u.ID), b); err != nil {
		return err
	}
	if err := s.db.AddUpload(ctx, u); err != nil {
		return err
	}
	if s.client == nil {
		return nil
	}
	if _, err := s.uploads.Put(client.Idempotent(ctx), uploadJob{request.ID(ctx), u.ID}, client.JobID(u.ID)); err != nil { // two jobs of one ID have one effect
		s.log.WarnContext(ctx, "queue unavailable; the upload is saved and will be queued later", "upload", u.ID, "err", err)
		return nil
	}
	s.log.InfoContext(ctx, "upload queued", "upload", u.ID)
	return nil
}

// Progress returns an upload, and the number of uploads that wait for a worker.
func (s *Shop) Progress(ctx context.Context, id string) (u database.Upload, waiting int64, err error) {
	u, err = s.db.Upload(ctx, id)
	if err != nil || u.Photo != 0 || u.Failed != "" || !s.HasWorkers(ctx) {
		return u, 0, none(err)
	}
	stats, err := s.uploads.Stats(ctx)
	if err != nil {
		s.log.DebugContext(ctx, "failed to read the queue length", "err", err)
	}
	return u, stats.Waiting, nil
}

// PublishHere publishes an upload in this process, unless the site has workers or the process is busy with another
// upload. If it skips the upload or fails, PublishLeftovers retries.
func (s *Shop) PublishHere(ctx context.Context, id string) {
	if !s.lacksWorkers(ctx) {
		return
	}
	select {
	case s.aside <- struct{}{}:
		defer func() { <-s.aside }()
	default:
		return
	}
	if err := s.publish(ctx, id); err != nil && ctx.Err() == nil {
		s.log.WarnContext(ctx, "cannot publish an upload; will retry", "upload", id, "err", err)
	}
}

// PublishLeftovers publishes uploads that have waited for at least age, whenever the site has no workers, until ctx ends.
func (s *Shop) PublishLeftovers(ctx context.Context, age time.Duration) {
	each(ctx, sweepEvery, func() {
		if !s.lacksWorkers(ctx) {
			return
		}
		ids, err := s.db.WaitingUploads(ctx, age)
		if err != nil && ctx.Err() == nil {
			s.log.Warn("cannot list the waiting uploads; will retry", "err", err)
		}
		for _, id := range ids {
			s.PublishHere(ctx, id)
		}
	})
}

// lacksWorkers reports whether the site is known to have no workers. That is unknown while the cache is down.
func (s *Shop) lacksWorkers(ctx context.Context) bool {
	if s.client == nil {
		return true
	}
	_, err := s.state.Get(ctx, s.workers)
	return errors.Is(err, client.ErrNotFound)
}

func none(err error) error {
	if errors.Is(err, database.ErrNone) {
		return ErrNotFound
	}
	return err
}

// publish makes a photo of an upload: the files first, then the row, so that a photo that is in a page can
// be shown. It may run any number of times, and at once: the row is written once.
func (s *Shop) publish(ctx context.Context, id string) error {
	u, err := s.db.Upload(ctx, id)
	if err != nil {
		return err
	}
	if u.Photo != 0 || u.Failed != "" {
		s.log.InfoContext(ctx, "upload already processed", "upload", id, "photo", u.Photo)
		return nil
	}
	img, err := s.develop(ctx, u)
	if errors.Is(err, errPicture) {
		s.log.WarnContext(ctx, "failed to read an upload", "upload", id, "err", err)
		return s.db.FailUpload(ctx, id, "The picture could not be read. The file may be incomplete.")
	}
	if err != nil {
		return err
	}
	p := database.Photo{Scene: database.UploadScene + id}
	p.Width, p.Height = img.Bounds().Dx(), img.Bounds().Dy()
	for size := range Sizes {
		r := rendition{p, size}
		w, h := r.bounds()
		b, err := picture.Encode(picture.Scale(img, w, h))
		if err != nil {
			return err
		}
		if err := s.files.Put(ctx, r.file(), b); err != nil {
			return err
		}
	}
	return s.list(ctx, u, p.Width, p.Height)
}

// list writes the photo's row, and has lists be read again.
func (s *Shop) list(ctx context.Context, u database.Upload, width, height int) error {
	stain := &database.Stain{Cache: "photo", Key: strconv.FormatInt(u.PhotoID(), 10), Tags: []string{feedTag, searchTag, portfolioTag(u.Artist)}}
	first := false
	err := s.change(ctx, stain, func(ctx context.Context) (err error) {
		first, err = s.db.Publish(ctx, u, width, height, stain)
		return err
	})
	if first {
		s.log.InfoContext(ctx, "upload published", "upload", u.ID, "photo", u.PhotoID())
	}
	return err
}

// errPicture: it is the picture that is wrong, and will be at the next attempt.
var errPicture = errors.New("invalid picture")

// develop returns an upload as its photographer wants it, in the largest size.
func (s *Shop) develop(ctx context.Context, u database.Upload) (image.Image, error) {
	b, err := s.files.Get(ctx, original(u.ID))
	if err != nil {
		return nil, err
	}
	var e picture.Edit
	if err := json.Unmarshal([]byte(u.Edit), &e); err != nil {
		return nil, fmt.Errorf("cannot parse the edit options of upload %s: %w", u.ID, err)
	}
	img, err := picture.Develop(b, e, Sizes["l"])
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errPicture, err)
	}
	return img, nil
}
