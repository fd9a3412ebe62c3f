package config

import (
	"errors"
	"strings"
)

func tlsSettings() []Setting {
	path := Text("a path, or empty")
	return []Setting{
		{Name: "tls-port", Kind: Int(0, 65535), Default: "0", Local: true, Common: true,
			Doc: "Port for TLS clients; 0 disables it. To accept only TLS connections, also set \"port 0\". Only a standalone node can change this setting at run time."},
		{Name: "tls-cert-file", Kind: path, Volatile: true, Common: true,
			Doc: "Server certificate and chain, in PEM format."},
		{Name: "tls-key-file", Kind: path, Volatile: true, Common: true,
			Doc: "Private key for tls-cert-file, in PEM format."},
		{Name: "tls-key-file-pass", Kind: Text("a password"), Secret: true,
			Doc:     "Passphrase for tls-key-file.",
			Refused: "encrypted private keys are not supported; decrypt the key file and make it readable only by the server's user"},
		{Name: "tls-ca-cert-file", Kind: path, Volatile: true, Common: true,
			Doc: "CA certificates for verifying clients, in PEM format."},
		{Name: "tls-ca-cert-dir", Kind: path, Volatile: true,
			Doc: "Directory of CA certificates for verifying clients."},
		{Name: "tls-auth-clients", Kind: Enum("no", "yes", "optional"), Default: "yes",
			Doc: "Whether clients must present a certificate."},
		{Name: "tls-auth-clients-user", Kind: Enum("off", "CN", "URI"), Default: "off",
			Doc: "Logs a client in without a password if its certificate names an ACL user. With \"CN\", the user name is the certificate's common name. With \"URI\", the user name is a URI in the certificate's subject alternative names."},
		{Name: "tls-protocols", Kind: Words("TLSv1.2, TLSv1.3", 0, checkProtocols),
			Doc: "Allowed TLS versions. Empty means TLSv1.2 and TLSv1.3."},
		{Name: "tls-ciphers", Kind: Text("a list in OpenSSL format"), NoEffect: "the secure defaults of Go's crypto/tls are always used"},
		{Name: "tls-ciphersuites", Kind: Text("a list in OpenSSL format"), NoEffect: "Go's crypto/tls does not allow the TLS 1.3 cipher suites to be configured"},
		{Name: "tls-prefer-server-ciphers", Kind: Bool(), Default: "no", NoEffect: "Go's crypto/tls chooses the cipher that is fastest for both sides"},
		{Name: "tls-session-caching", Kind: Bool(), Default: "yes",
			Doc: "Allows clients to resume TLS sessions with session tickets."},
		{Name: "tls-session-cache-size", Kind: Int(0, maxInt), Default: "20480", NoEffect: "clients store their own TLS sessions as session tickets, so the server needs no cache"},
		{Name: "tls-session-cache-timeout", Kind: Int(0, maxInt), Default: "300", Unit: "seconds", NoEffect: "the lifetime of a session is fixed, because the keys that encrypt session tickets rotate daily"},
		{Name: "tls-dh-params-file", Kind: path, NoEffect: "the server does not use finite-field Diffie-Hellman"},
		{Name: "tls-client-cert-file", Kind: path,
			Doc: "Client certificate for outgoing connections (replication and MIGRATE). If empty, tls-cert-file is used."},
		{Name: "tls-client-key-file", Kind: path,
			Doc: "Private key for tls-client-cert-file."},
		{Name: "tls-client-key-file-pass", Kind: Text("a password"), Secret: true,
			Doc:     "Passphrase for tls-client-key-file.",
			Refused: "encrypted private keys are not supported; decrypt the key file and make it readable only by the server's user"},
		{Name: "tls-replication", Kind: Bool(), Default: "no",
			Doc: "Uses TLS for the outgoing connections of REPLICAOF and MIGRATE. The remote server's certificate must be signed by " +
				"a CA in tls-ca-cert-file or tls-ca-cert-dir. The host name in the certificate is not verified."},
		{Name: "tls-cluster", Kind: Bool(), Default: "no", Fixed: true,
			Doc: "Uses mutual TLS for all traffic between nodes, including gossip. The host names in certificates are not verified. Set the same value on all nodes."},
		{Name: "tls-cluster-ca-cert-file", Kind: path, Volatile: true, Ours: true,
			Doc: "CA certificates for verifying other nodes, in PEM format. If empty, tls-ca-cert-file and tls-ca-cert-dir are used. If the same CA signs node and client certificates, anyone with a client certificate can join the cluster as a node."},
		{Name: "tls-cluster-cert-file", Kind: path, Volatile: true, Ours: true,
			Doc: "Certificate presented to other nodes, in PEM format. If empty, tls-cert-file is used."},
		{Name: "tls-cluster-key-file", Kind: path, Volatile: true, Ours: true,
			Doc: "Private key for tls-cluster-cert-file, in PEM format."},
	}
}

// checkProtocols leaves out TLS 1.0 and 1.1, which are broken.
func checkProtocols(words []string) error {
	for _, w := range words {
		if !strings.EqualFold(w, "TLSv1.2") && !strings.EqualFold(w, "TLSv1.3") {
			return selfExplanatory{errors.New("Invalid tls-protocols specified. Use a combination of 'TLSv1.2' and 'TLSv1.3'.")}
		}
	}
	return nil
}
