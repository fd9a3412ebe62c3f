package cli

import (
	"bytes"
	"crypto/tls"
	"encoding/pem"
	"errors"
	"fmt"

	"github.com/cachedserver/cached/internal/textfile"
)

var errNotPinned = errors.New("the node's certificate is not the one in the --pin file")

// pinCertificate makes c accept only the first certificate in a PEM file, whatever its names and its issuer.
func pinCertificate(c *tls.Config, file string) error {
	rest, err := textfile.ReadFile(file)
	if err != nil {
		return fmt.Errorf("cannot read --pin: %w", err)
	}
	var pinned *pem.Block
	for pinned == nil || pinned.Type != "CERTIFICATE" {
		if pinned, rest = pem.Decode(rest); pinned == nil {
			return fmt.Errorf("the --pin file %s contains no PEM certificate", file)
		}
	}

	c.InsecureSkipVerify = true // the handshake still proves that the node has the certificate's key
	c.VerifyConnection = func(s tls.ConnectionState) error {
		if !bytes.Equal(s.PeerCertificates[0].Raw, pinned.Bytes) {
			return errNotPinned
		}
		return nil
	}
	return nil
}
