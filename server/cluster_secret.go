package server

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"net"
	"sync"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/secret"
	"github.com/cachedserver/cached/server/acl"
)

// clusterSecrets are what the nodes of the cluster prove to each other; nil: nothing that was set.
func (srv *Server) clusterSecrets() secret.Ring {
	r, _ := secret.ParseRing(srv.config.String("cluster-secret")) //nolint:errcheck // the configuration takes nothing else
	return r
}

// adoptSecrets changes them while the node runs.
func (srv *Server) adoptSecrets() error {
	if srv.Node() == nil {
		return nil
	}
	return srv.Node().SetSecrets(srv.clusterSecrets()) //nolint:wrapcheck // for whoever sent CONFIG SET
}

// nodePasswords let nodes into the cluster, and this node into that of others, if it listens
// beyond this machine and somebody needs a password to do everything; else nil.
func (srv *Server) nodePasswords() bus.Passwords {
	p := &nodePasswords{srv: srv, proofs: map[[2]string]*secret.Secret{}}
	if host := busHost(srv.config.Words("bind")); srv.o.AnyPort || isLoopback(host) {
		return nil
	}
	if _, digest := p.own(); digest == "" {
		return nil
	}
	return p
}

func isLoopback(host string) bool {
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}

// nodePasswords implements bus.Passwords with those of the users who may do everything.
type nodePasswords struct {
	srv    *Server
	mu     sync.Mutex
	proofs map[[2]string]*secret.Secret // guarded by mu; by user and digest, since they take long
}

// maxProofs bounds what is remembered while passwords change.
const maxProofs = 64

func (p *nodePasswords) proof(user, digest string) *secret.Secret {
	p.mu.Lock()
	defer p.mu.Unlock()
	key := [2]string{user, digest}
	s := p.proofs[key]
	if s == nil {
		if len(p.proofs) >= maxProofs {
			clear(p.proofs)
		}
		s = secret.OfPassword(user, digest)
		p.proofs[key] = s
	}
	return s
}

// own is the user that this node would log in as elsewhere.
func (p *nodePasswords) own() (user, digest string) {
	cfg := p.srv.config
	if password := cfg.String("masterauth"); password != "" {
		sum := sha256.Sum256([]byte(password))
		return cmp.Or(cfg.String("masteruser"), acl.DefaultName), hex.EncodeToString(sum[:])
	}
	if digests := p.digests(acl.DefaultName); len(digests) > 0 {
		return acl.DefaultName, digests[0]
	}
	return "", ""
}

// digests are those of a user who may do everything.
func (p *nodePasswords) digests(user string) []string {
	u := p.srv.users.Lookup(user)
	if u == nil || !u.Rules().Enabled() || !u.Rules().Unlimited() || u.Rules().NoPassword() {
		return nil
	}
	return u.Rules().Passwords()
}

// Own implements bus.Passwords.
func (p *nodePasswords) Own() (string, *secret.Secret) {
	user, digest := p.own()
	if digest == "" {
		return "", nil
	}
	return user, p.proof(user, digest)
}

// Of implements bus.Passwords.
func (p *nodePasswords) Of(user string) (proofs []*secret.Secret) {
	for _, digest := range p.digests(user) {
		proofs = append(proofs, p.proof(user, digest))
	}
	return proofs
}

// warnOfOpenBus says who else than this cluster's nodes may use the bus port.
func (srv *Server) warnOfOpenBus(o *cluster.Options) {
	switch {
	case o.TLS != nil && o.Secrets != nil:
		srv.o.Logger.Warn("ignoring cluster-secret because tls-cluster authenticates nodes with certificates")
	case o.TLS == nil && o.Secrets == nil && o.Passwords == nil && !isLoopback(o.Bind[0]):
		srv.o.Logger.Warn("anyone who can reach the bus port can join the cluster and read all keys. "+
			"Set a password (requirepass), enable tls-cluster, or set the same cluster-secret on all nodes. To generate a secret, run `cached secret --new`",
			"address", o.Bind[0])
	}
}
