// Package access is a folder with what lets processes into the embedded cache: its
// certificate, the password of each user, the secret of its nodes, and the keys of what is
// encrypted. Make fills it when a site starts; Options is what a client of the cache needs of
// it, and KeyRing what opens and seals values.
//
// All of it is in one folder since all runs on one machine, as one user of it. On several, give each
// process the certificate and its own password only, and nobody but web servers and workers the
// keys of values.
package access

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/cluster/secret"
)

// Dir is such a folder.
type Dir string

// Files of the folder, beside a password for each user, in a file of that name.
const (
	certificate = "cert.pem"     // of the cache's nodes; it has signed itself
	privateKey  = "key.pem"      // of that
	nodeSecret  = "nodes.secret" // which nodes prove to each other
	fileKeys    = "files.keys"   // of what nodes write to disk
	nodeConfig  = "cached.conf"  // what all nodes have in common
)

// Config is the file that nodes are started with.
func (d Dir) Config() string { return d.file(nodeConfig) }

// Certificate is the file that clients check the nodes by.
func (d Dir) Certificate() string { return d.file(certificate) }

// Password is the file with a user's password.
func (d Dir) Password(user string) string { return d.file(user) }

func (d Dir) file(name string) string { return filepath.Join(string(d), name) }

// Make makes what is not there yet, for an application whose keys begin with space.
func (d Dir) Make(space string) error {
	err := os.MkdirAll(string(d), 0o700)
	if err == nil {
		err = d.certify()
	}
	if err == nil {
		err = once(d.file(nodeSecret), func() string { return secret.New().Text() })
	}
	if err == nil {
		err = MakeKeys(d.file(fileKeys))
	}
	for _, u := range users(space) {
		if err == nil {
			err = once(d.Password(u.name), rand.Text)
		}
	}
	if err == nil {
		err = d.configure(space)
	}
	if err != nil {
		return fmt.Errorf("cannot set up the TLS certificate, passwords and keys: %w", err)
	}
	return nil
}

// once writes a file that only its owner reads, unless it is there.
func once(file string, text func() string) error {
	if _, err := os.Stat(file); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return os.WriteFile(file, []byte(text()), 0o600)
}

// TLS has connections check that they lead to a node.
func (d Dir) TLS() (*tls.Config, error) {
	pem, err := os.ReadFile(d.Certificate())
	if err != nil {
		return nil, fmt.Errorf("cannot read the TLS certificate: %w", err)
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("file %s contains no PEM certificate", d.Certificate())
	}
	return &tls.Config{RootCAs: pool, ServerName: host, MinVersion: tls.VersionTLS13}, nil
}

// Options let a client in as a user. The password is read for each connection, so that it can be
// changed while the client runs.
func (d Dir) Options(user string) ([]client.Option, error) {
	c, err := d.TLS()
	if err != nil {
		return nil, err
	}
	return []client.Option{
		client.WithTLS(c),
		client.WithCredentials(func(context.Context) (string, string, error) {
			password, err := os.ReadFile(d.Password(user))
			return user, string(password), err
		}),
	}, nil
}

// MakeKeys makes a file with a new key, unless it is there.
func MakeKeys(file string) error {
	return once(file, func() string {
		key := make([]byte, 32)
		rand.Read(key) //nolint:errcheck // it never fails
		return hex.EncodeToString(key) + "\n"
	})
}

// KeyRing reads keys of 64 hexadecimal digits, one a line. The first seals values, all open them. To change the
// key without a miss, add the new one as the last line and restart all processes, make it the first and restart them
// again, and drop the old one when its values have expired.
func KeyRing(file string) (*client.KeyRing, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("cannot read the encryption keys: %w", err)
	}
	var ring *client.KeyRing
	for i, line := range bytes.Fields(text) {
		key := make([]byte, hex.DecodedLen(len(line)))
		if _, err := hex.Decode(key, line); err != nil || len(key) != 32 {
			return nil, fmt.Errorf("encryption key %d in %s must be 64 hexadecimal digits", i+1, file)
		}
		if ring == nil {
			ring, err = client.NewKeyRing(keyID(key), key)
		} else {
			err = ring.Add(keyID(key), key)
		}
		if err != nil {
			return nil, fmt.Errorf("%w (key %d in %s)", err, i+1, file)
		}
	}
	if ring == nil {
		return nil, fmt.Errorf("file %s contains no encryption key; add a line of 64 hexadecimal digits", file)
	}
	return ring, nil
}
