package certs

import (
	"cmp"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"slices"
	"time"

	"github.com/cachedserver/cached/cluster/expiry"
	"github.com/cachedserver/cached/internal/textfile"
	"github.com/cachedserver/cached/server/config"
)

// Expiry returns the certificates of the last successful Load. It reads no files.
func (s *Store) Expiry() expiry.Set {
	if set := s.expiry.Load(); set != nil && usesTLS(s.cfg) {
		return *set
	}
	return expiry.Set{}
}

// CheckExpiry adds a note or a warning to cfg for each certificate that a node would use.
func CheckExpiry(cfg *config.Config) {
	for _, f := range expiry.Check(map[string]expiry.Set{"this node": readExpiry(cfg)}, time.Now()) {
		if f.Due {
			cfg.Warn(f.What + ": " + f.Remedy)
		} else {
			cfg.Note(f.What)
		}
	}
}

func usesTLS(cfg *config.Config) bool {
	return cfg.Int("tls-port") != 0 || cfg.Bool("tls-cluster") || cfg.Bool("http-tls") || cfg.Bool("tls-replication")
}

// readExpiry includes the CAs even if the node verifies no peer, because its clients usually trust the same ones.
// It skips unreadable files, which cause an error where they are needed.
func readExpiry(cfg *config.Config) (set expiry.Set) {
	if !usesTLS(cfg) {
		return set
	}
	files, _ := authorityFiles(cfg)
	server, serverCAs := readChain(cfg.String("tls-cert-file"))
	client, clientCAs := readChain(cfg.String("tls-client-cert-file"))
	set.Server, set.Client, set.CA = server, client, earliest(slices.Concat(readAll(files...), serverCAs, clientCAs))
	if cfg.Bool("tls-cluster") {
		own, issuers := readChain(cfg.String("tls-cluster-cert-file"))
		set.Cluster, set.ClusterCA = own, earliest(append(issuers, readAll(cfg.String("tls-cluster-ca-cert-file"))...))
	}
	return set
}

func readChain(file string) (leaf expiry.Certificate, issuers []expiry.Certificate) {
	if chain := readAll(file); len(chain) > 0 {
		return chain[0], chain[1:]
	}
	return leaf, nil
}

func readAll(files ...string) (all []expiry.Certificate) {
	for _, file := range files {
		data, _ := textfile.ReadFile(file)
		for block, rest := pem.Decode(data); block != nil; block, rest = pem.Decode(rest) {
			if c, err := x509.ParseCertificate(block.Bytes); err == nil {
				all = append(all, expiry.Certificate{Serial: cmp.Or(fmt.Sprintf("%X", c.SerialNumber.Bytes()), "0"), NotAfter: c.NotAfter})
			}
		}
	}
	return all
}

func earliest(all []expiry.Certificate) expiry.Certificate {
	if len(all) == 0 {
		return expiry.Certificate{}
	}
	return slices.MinFunc(all, func(a, b expiry.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
}
