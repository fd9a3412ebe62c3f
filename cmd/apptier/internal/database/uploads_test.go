package database

import (
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
)

// TestAnUploadIsPublishedOnce: workers that have the same job make one photo of it.
func TestAnUploadIsPublishedOnce(t *testing.T) {
	d, err := Open(t.Context(), Options{File: filepath.Join(t.TempDir(), "db")})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	if err := d.Seed(t.Context(), 3, "hash"); err != nil {
		t.Fatal(err)
	}
	up := Upload{ID: "a", Artist: 1, Title: "Pier", Place: "Oslo", Price: 1200}
	for range 2 {
		if err := d.AddUpload(t.Context(), up); err != nil {
			t.Fatal(err)
		}
	}
	var firsts atomic.Int64
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() {
			first, err := d.Publish(t.Context(), up, 30, 20, &Stain{Cache: "profile", Key: "ingrid"})
			if err != nil {
				t.Error(err)
			}
			if first {
				firsts.Add(1)
			}
		})
	}
	wg.Wait()
	photos, uploads, err := d.Published(t.Context())
	if err != nil || firsts.Load() != 1 || photos != 1 || uploads != 1 {
		t.Errorf("%d were told that they are the first, %d photos of %d uploads, %v", firsts.Load(), photos, uploads, err)
	}
	if err := d.FailUpload(t.Context(), "a", "late"); err != nil {
		t.Fatal(err)
	}
	got, err := d.Upload(t.Context(), "a")
	if err != nil || got.Photo != up.PhotoID() || got.Failed != "" || got.Handle != HandleOf(0) {
		t.Errorf("%+v, %v", got, err)
	}
	waiting, err := d.WaitingUploads(t.Context(), 0)
	if err != nil || len(waiting) != 0 {
		t.Errorf("still waiting: %q, %v", waiting, err)
	}
}
