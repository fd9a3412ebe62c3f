package info

import "cmp"

// writeTLS writes the fields of Valkey 9.1, and the same fields for the certificates of the cluster bus.
func (s *Snapshot) writeTLS(f *fields) {
	for _, r := range s.Certificates.Roles() {
		f.text(r.Field+"_serial", cmp.Or(r.Serial, "none"))
		f.ints(r.Field+"_expires_in_seconds", max(r.NotAfter.Unix()-s.Time.Unix(), 0))
	}
}
