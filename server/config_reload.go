package server

import (
	"strings"
)

// Reload reads again what lies in files: settings that may change while the node runs,
// certificates, and users of the aclfile. What is faulty stays as it is, and is logged.
func (srv *Server) Reload() {
	srv.logger.Info("reloading settings, certificates and users")
	if err := srv.reloadSettings(); err != nil {
		srv.logger.Warn("cannot reload the configuration; keeping the current settings", "err", err)
	}
	srv.certs.Reload()
	if err := srv.encryption.Load(); err != nil {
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
