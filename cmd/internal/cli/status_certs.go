package cli

import (
	"fmt"
	"io"
	"time"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/expiry"
)

// certificatesIn reads the TLS section of INFO. It dates an expired certificate to the present, because INFO reports 0 seconds.
func certificatesIn(info map[string]string) (set expiry.Set) {
	for _, r := range set.Roles() {
		if serial := info[r.Field+"_serial"]; serial != "" && serial != "none" {
			r.Serial, r.NotAfter = serial, time.Unix(time.Now().Unix()+number(info[r.Field+"_expires_in_seconds"]), 0).UTC()
		}
	}
	return set
}

func checkOwnCertificates(set expiry.Set) []expiry.Finding {
	return expiry.Check(map[string]expiry.Set{"this node": set}, time.Now())
}

// judgeCertificates adds the same problems and notes as a cluster does.
func (s *standaloneStatus) judgeCertificates(info map[string]string) {
	s.Certificates = certificatesIn(info)
	for _, f := range checkOwnCertificates(s.Certificates) {
		if f.Failing {
			s.add(cluster.Problem{What: f.What, Remedy: f.Remedy})
		} else if f.Due {
			s.Notes = append(s.Notes, f.What+": "+f.Remedy)
		}
	}
}

func writeNextExpiry(w io.Writer, findings []expiry.Finding) {
	if len(findings) > 0 {
		fmt.Fprintf(w, "tls         %s\n", findings[0].What)
	}
}
