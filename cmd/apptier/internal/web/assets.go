package web

import (
	"bytes"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/cachedserver/cached/cmd/apptier/internal/edge"
	"github.com/cachedserver/cached/cmd/apptier/internal/shop"
)

// version identifies content, in ETags and in URLs.
func version(content []byte) string { return fmt.Sprintf("%.8x", sha256.Sum256(content)) }

// staticVersion changes whenever any static file does.
var staticVersion = sync.OnceValue(func() string {
	var all []byte
	names, _ := fs.Glob(static, "static/*") // embedded files cannot fail to be read
	for _, name := range names {
		b, _ := static.ReadFile(name)
		all = append(all, b...)
	}
	return version(all)
})

// cacheable lets browsers and edges keep static files.
func cacheable(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", "public, max-age=300")
		w.Header().Set("ETag", `"`+staticVersion()+`"`)
		next.ServeHTTP(w, r)
	})
}

func imageOf(r *http.Request) (id int64, size string, err error) {
	size, ok := strings.CutSuffix(r.PathValue("size"), ".jpg")
	if _, known := shop.Sizes[size]; !ok || !known {
		return 0, "", shop.ErrNotFound
	}
	id, err = number(r, "id")
	return id, size, err
}

func (s *Server) image(w http.ResponseWriter, r *http.Request) error {
	s.images.Add(1)
	id, size, err := imageOf(r)
	if err != nil {
		return err
	}
	b, err := s.Shop.Image(r.Context(), id, size)
	if err != nil {
		return err
	}
	w.Header().Set("Content-Type", "image/jpeg")
	w.Header().Set("Cache-Control", "public, max-age=86400, immutable")
	w.Header().Set("ETag", `"`+version(b)+`"`)
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(b))
	return nil
}

// purge removes an image or a static file from the caches of all regions.
func (s *Server) purge(w http.ResponseWriter, r *http.Request) error {
	scheme, given, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if len(s.PurgeToken) == 0 || !strings.EqualFold(scheme, "Bearer") || subtle.ConstantTimeCompare([]byte(given), s.PurgeToken) != 1 {
		w.Header().Set("WWW-Authenticate", "Bearer")
		http.Error(w, "A purge needs the header Authorization: Bearer TOKEN.", http.StatusUnauthorized)
		return nil
	}
	file, err := s.assetFile(r)
	if err == nil {
		err = s.Shop.Purge(r.Context(), file, edge.Tag(r.URL.Path))
	}
	if errors.Is(err, shop.ErrPurgePending) {
		http.Error(w, "The purge is queued. At least one region has not applied it yet.", http.StatusAccepted)
		return nil
	}
	if err == nil {
		_, err = fmt.Fprintln(w, "Purged in all regions.")
	}
	return err
}

// assetFile returns the name of the file behind the URL of an image or a static file.
func (s *Server) assetFile(r *http.Request) (string, error) {
	if name := r.PathValue("file"); name != "" {
		return name, nil
	}
	id, size, err := imageOf(r)
	if err != nil {
		return "", err
	}
	p, err := s.Shop.Photo(r.Context(), id)
	return shop.ImageFile(p, size), err
}
