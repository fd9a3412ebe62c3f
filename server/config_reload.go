package server

import (
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Reload reads again what lies in files: settings that may change while the node runs,
// certificates, and users of the aclfile. What is faulty stays as it is, and is logged.
func (srv *Server) Reload() {
	srv.logger.Info("reloading settings, certificates and users")
	if err := srv.reloadSettings(); err != nil {
		srv.logger.Warn("cannot reload the configuration; keeping the current settings", "err", err)
	}
	srv.certificates.renew(srv, true)
	if err := srv.adoptKeys(); err != nil {
		srv.logger.Warn("cannot reload encryption-key-file; keeping the current encryption keys", "err", err)
	}
	if path := aclFile(srv.config); path != "" {
		if err := srv.shared.loadUsers(nil, path); err != nil {
			srv.logger.Warn("cannot reload the aclfile; keeping the current users", "file", path, "err", err)
		}
	}
}

// reloadSettings does what CONFIG SET would for each setting that the file has a new value for.
func (srv *Server) reloadSettings() error {
	pairs, restart, applied, err := srv.config.Reload()
	if err != nil {
		return err
	}
	if len(pairs) > 0 {
		err = srv.shared.set(pairs, true)
	}
	if err == nil {
		applied()
	}
	if len(restart) > 0 {
		srv.logger.Warn("some changed settings require a restart", "settings", strings.Join(restart, " "))
	}
	if err != nil || len(pairs) == 0 {
		return err
	}
	var names []string
	for i := 0; i < len(pairs); i += 2 {
		names = append(names, pairs[i])
	}
	srv.logger.Info("settings have changed", "settings", strings.Join(names, " "))
	for _, w := range srv.config.Warnings() {
		srv.logger.Warn(w)
	}
	return nil
}

// certificates are those of this node. It notices that their files were replaced.
type certificates struct {
	clients atomic.Pointer[tls.Config]  // for connections to come
	http    atomic.Pointer[tls.Config]  // for the http port's, where http-tls is yes
	nodes   atomic.Pointer[credentials] // for other nodes, where tls-cluster is yes

	mu      sync.Mutex // guards what follows
	looked  time.Time
	inForce string // what the files looked like when they were read; "": not known yet
	faulty  string // the same of files that could not be taken
}

// renewEvery is how often the files are looked at.
const renewEvery = 5 * time.Second

// checkCertificates takes renewed ones within renewEvery.
func (srv *Server) checkCertificates(now time.Time) {
	c := &srv.certificates
	c.mu.Lock()
	due := now.Sub(c.looked) >= renewEvery
	if due {
		c.looked = now
	}
	c.mu.Unlock()
	if due {
		c.renew(srv, false)
	}
}

// renew reads the files if they have changed, or at all costs. Certificate and key are
// replaced one after the other, so a fault is logged when it is still there at the next look.
func (c *certificates) renew(srv *Server, always bool) {
	look := srv.certificateFiles()
	c.mu.Lock()
	defer c.mu.Unlock()
	if look == "" || look == c.inForce && !always {
		return
	}
	first := c.inForce == ""
	switch err := srv.reloadTLS(); {
	case err == nil:
		c.inForce, c.faulty = look, ""
		if !first || always {
			srv.logger.Info("reloaded TLS certificates; new connections will use them")
		}
	case always || c.faulty == look:
		srv.logger.Error("cannot reload TLS certificates; keeping the current ones", "err", err)
		c.inForce, c.faulty = look, ""
	default:
		c.faulty = look
	}
}

// certificateFiles tells the files of TLS apart from others in their place; "": there is
// no TLS.
func (srv *Server) certificateFiles() string {
	cfg := srv.config
	if cfg.Int("tls-port") == 0 && !cfg.Bool("tls-cluster") && !cfg.Bool("http-tls") {
		return ""
	}
	var files []string
	for _, name := range []string{"tls-cert-file", "tls-key-file", "tls-ca-cert-file", "tls-cluster-cert-file", "tls-cluster-key-file", "tls-cluster-ca-cert-file"} {
		files = append(files, cfg.String(name))
	}
	if dir := cfg.String("tls-ca-cert-dir"); dir != "" {
		more, _ := filepath.Glob(filepath.Join(dir, "*"))
		files = append(files, more...)
	}
	var look strings.Builder
	for _, f := range files {
		if info, err := os.Stat(f); err == nil {
			fmt.Fprintln(&look, f, info.Size(), info.ModTime().UnixNano())
		}
	}
	return look.String()
}
