package textfile

import (
	"cmp"
	"crypto/tls"
)

// LoadX509KeyPair is tls.LoadX509KeyPair for PEM files that may start with a byte order mark.
func LoadX509KeyPair(certFile, keyFile string) (tls.Certificate, error) {
	cert, certErr := ReadFile(certFile)
	key, keyErr := ReadFile(keyFile)
	if err := cmp.Or(certErr, keyErr); err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(cert, key)
}
