package clustersetup

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"sync"

	"github.com/cachedserver/cached/cluster"
	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/secret"
	"github.com/cachedserver/cached/server/acl"
	"github.com/cachedserver/cached/server/config"
)

// Secrets returns the secrets with which nodes authenticate each other, or nil if cluster-secret is not set.
func Secrets(cfg *config.Config) secret.Ring {
	r, _ := secret.ParseRing(cfg.String("cluster-secret")) //nolint:errcheck // the setting was validated
	return r
}

// passwords returns the passwords with which nodes authenticate each other. They follow the users at run time.
func (s *Setup) passwords() bus.Passwords {
	if s.test != nil {
		return nil
	}
	return &nodePasswords{cfg: s.cfg, users: s.users, proofs: map[[2]string]*secret.Secret{}}
}

// nodePasswords implements bus.Passwords with the passwords of the users that have all permissions.
type nodePasswords struct {
	cfg   *config.Config
	users *acl.Users

	mu     sync.Mutex
	proofs map[[2]string]*secret.Secret // guarded by mu; cached by user and digest, because they are slow to derive
}

// maxProofs limits the cache, which would otherwise grow with every password change.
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

// own returns the user and password digest that this node presents to others.
func (p *nodePasswords) own() (user, digest string) {
	cfg := p.cfg
	if password := cfg.String("masterauth"); password != "" {
		sum := sha256.Sum256([]byte(password))
		return cmp.Or(cfg.String("masteruser"), acl.DefaultName), hex.EncodeToString(sum[:])
	}
	if digests := p.digests(acl.DefaultName); len(digests) > 0 {
		return acl.DefaultName, digests[0]
	}
	if p.users.Default().Rules().Open() {
		return "", ""
	}
	for _, u := range p.users.List() {
		if digests := p.digests(u.Name()); len(digests) > 0 {
			return u.Name(), digests[0]
		}
	}
	return "", ""
}

// digests returns the password digests of a user, provided that it is enabled and has all permissions.
func (p *nodePasswords) digests(user string) []string {
	u := p.users.Lookup(user)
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

// warnOfOpenBus logs a warning if the bus is unauthenticated, or if cluster-secret has no effect.
func (s *Setup) warnOfOpenBus(o *cluster.Options) {
	switch {
	case o.TLS != nil && o.Secrets != nil:
		s.logger.Warn("ignoring cluster-secret because tls-cluster authenticates nodes with certificates")
	case o.TLS == nil && o.Secrets == nil && !bus.HasPassword(o.Passwords) && !IsLoopback(o.Bind[0]):
		s.logger.Warn("anyone who can reach the bus port can join the cluster and read all keys. "+
			"Set a password (requirepass), enable tls-cluster, or set the same cluster-secret on all nodes. To generate a secret, run `cached secret --new`",
			"address", o.Bind[0])
	}
}
