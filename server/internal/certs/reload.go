package certs

import (
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/cachedserver/cached/internal/dirlist"
)

// checkInterval is how often Tick looks for replaced files.
const checkInterval = 5 * time.Second

// Tick reloads the certificates if their files have changed. It checks at most once per checkInterval.
func (s *Store) Tick(now time.Time) {
	s.mu.Lock()
	due := now.Sub(s.lastCheck) >= checkInterval
	if due {
		s.lastCheck = now
	}
	s.mu.Unlock()
	if due {
		s.reload(false)
	}
}

// Reload reads the files even if they appear unchanged, and logs the outcome.
func (s *Store) Reload() { s.reload(true) }

// reload logs an unforced failure only when it occurs twice with the same files, because a certificate
// and its key are not replaced atomically.
func (s *Store) reload(force bool) {
	files := s.fingerprint()
	s.mu.Lock()
	defer s.mu.Unlock()
	if files == "" || files == s.current && !force {
		return
	}
	first := s.current == ""
	switch err := s.load(); {
	case err == nil:
		s.current, s.failed = files, ""
		if !first || force {
			s.logger.Info("reloaded TLS certificates; new connections will use them")
		}
	case force || s.failed == files:
		s.logger.Error("cannot reload TLS certificates; keeping the current ones", "err", err)
		s.current, s.failed = files, ""
	default:
		s.failed = files
	}
}

// fingerprint returns the names, sizes and modification times of the files. It is empty if the node does not use TLS.
func (s *Store) fingerprint() string {
	cfg := s.cfg
	if !usesTLS(cfg) {
		return ""
	}
	var files []string
	for _, name := range []string{"tls-cert-file", "tls-key-file", "tls-ca-cert-file", "tls-client-cert-file", "tls-cluster-cert-file", "tls-cluster-key-file", "tls-cluster-ca-cert-file"} {
		files = append(files, cfg.String(name))
	}
	if dir := cfg.String("tls-ca-cert-dir"); dir != "" {
		more, _ := dirlist.Match(dir, "", "")
		files = append(files, more...)
	}
	var b strings.Builder
	for _, f := range files {
		if info, err := os.Stat(f); err == nil {
			fmt.Fprintln(&b, f, info.Size(), info.ModTime().UnixNano())
		}
	}
	return b.String()
}
