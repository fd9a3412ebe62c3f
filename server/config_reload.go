package server

// Reload rereads the configuration file, the certificates, the encryption keys and the ACL file.
// A file with an error is logged and has no effect.
func (srv *Server) Reload() {
	srv.logger.Info("reloading settings, certificates and users")
	before := srv.settingValues()
	defer srv.noteReload(before, srv.config.Changed())
	if err := srv.shared.Reload(); err != nil {
		srv.logger.Warn("cannot reload the configuration; keeping the current settings", "err", err)
	}
	srv.certs.Reload()
	if err := srv.encryption.Load(); err != nil {
		srv.logger.Warn("cannot reload the encryption keys; keeping the current keys", "err", err)
	}
	srv.auth.Reload(srv.shared)
}
