package cluster

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/cluster/secret"
	"github.com/cachedserver/cached/internal/errtext"
)

// The nodes of a cluster prove a secret to each other (package bus). It is one that people
// set on all of them (Options.Secret), or one that the cluster makes itself (Options.Passwords).
//
// A cluster that begins requires proofs from its first moment. One that was there before does
// not, until all nodes know the same secret: then the metadata says so (RequireSecret), and
// each node notes it beside the metadata's log, so that after a restart it takes nobody in the
// clear before it has read that log.
//
// The secret that a cluster makes lies in the metadata (ShareSecret). A node that joins cannot
// read those yet. It proves that it knows the password of a user who may do everything, and is
// given the secret.

// A node that nobody believes any more, since the secret changed while it was away, proves its
// password again.

// knownSecret is what a node knows of the cluster's secret.
type knownSecret struct {
	ring     atomic.Pointer[secret.Ring] // what it proves to others; nil before Start
	former   secret.Ring                 // the cluster's own, beside one that was set in its place; not changed after Start
	required atomic.Bool                 // connections proved it before: what the log says of earlier times does not count
	follows  string                      // what the metadata last said of it; the reconcile loop's own
	taken    string                      // texts of the cluster's own that were taken over; the reconcile loop's own
}

// passwords are the options', nil where the cluster makes no secret of its own.
func (n *Node) passwords() bus.Passwords {
	if n.options.Secrets != nil || n.options.TLS != nil {
		return nil
	}
	return n.options.Passwords
}

// knownSecrets are those that this node proves to others.
func (n *Node) knownSecrets() secret.Ring {
	if r := n.secret.ring.Load(); r != nil && n.options.TLS == nil {
		return *r
	}
	return nil
}

// secretID is the secret that this node is for, "": none.
func (n *Node) secretID() string { return n.knownSecrets().ID() }

// SetSecrets changes Options.Secrets of a node that has some: first all nodes get the next
// one before the present one, then the next one alone.
func (n *Node) SetSecrets(r secret.Ring) error {
	if n.options.Secrets == nil || len(r) == 0 {
		return errors.New("enabling or disabling cluster-secret requires a rolling restart")
	}
	r = n.withFormer(r)
	if id := n.Meta().Secret; id != "" && !r.Has(id) && r.ID() != id {
		if r.ID() == n.secretID() {
			return errors.New("cannot finish the rotation yet, because other nodes may still use the current cluster-secret. Retry in a few seconds; cached status lists the nodes that have not confirmed the new secret")
		}
		return errors.New("cannot replace the secret in one step, because other nodes still use the current cluster-secret. To rotate it, first set cluster-secret to \"<new secret> <current secret>\" on every node. Wait a few seconds, then set it to \"<new secret>\" on every node")
	}
	n.knowSecrets(r)
	return nil
}

// resumeSecret has this node know what it knew before its start, and tells whether it takes
// connections in the clear: where its cluster does not require the secret yet, and where it
// joins one by a password, of which it does not know that.
func (n *Node) resumeSecret() (allowClear bool, err error) {
	own, err := secret.ParseRing(n.me.OwnSecret)
	if err != nil {
		return false, errtext.Reword(err, "the cluster secret saved in %s is corrupt", n.me.Dir())
	}
	known := n.options.Secrets
	switch {
	case n.passwords() != nil:
		known = own
	case known != nil && own != nil && !known.Has(n.me.Secret):
		n.secret.former = own
		known = n.withFormer(known)
	}
	n.secret.ring.Store(&known)
	n.secret.required.Store(n.me.Secret != "")
	if n.me.Secret == "" {
		return n.me.Cluster != "" || n.passwords() != nil && len(n.options.Join) > 0, nil
	}
	switch id := n.secretID(); {
	case n.options.TLS != nil || known.Has(n.me.Secret):
	case id == "" && n.me.OwnSecret != "":
		return false, errors.New("this cluster requires authentication between nodes, which is off while a node has no password or listens only on loopback. Set requirepass, and set bind to a non-loopback address")
	case id == "":
		return false, errors.New("this cluster requires authentication between nodes: start this node with the same cluster-secret as the others")
	default:
		n.log.Warn("this node's cluster-secret differs from the secret that the cluster last used. " +
			"Restart this node with the secret that the other nodes use. If you rotated the secret, first update this node's secret file or configuration")
	}
	return false, nil
}

// withFormer adds the secrets that the cluster made itself to those that were set in their
// place, until all nodes know the new one: they are restarted one after the other.
func (n *Node) withFormer(r secret.Ring) secret.Ring {
	if n.secret.former == nil || r.Has(n.Meta().Secret) {
		return r
	}
	return slices.Concat(r, n.secret.former)
}

// beginSecret is that of a cluster that begins.
func (n *Node) beginSecret() {
	if n.passwords() != nil {
		r := secret.Ring{secret.New()}
		n.me.OwnSecret = r.Text()
		n.knowSecrets(r)
	}
	n.me.Secret = n.secretID()
	n.bus.RequireSecret()
}

func (n *Node) knowSecrets(r secret.Ring) {
	n.secret.ring.Store(&r)
	n.bus.SetSecrets(r)
}

// followSecret does what the metadata says of the secret. That all nodes know one closes this
// node whatever it knows itself: it may have the next one already. Until this incarnation is a
// member the log tells of earlier times, in which other secrets were in force.
func (n *Node) followSecret(s *meta.State) {
	if !s.Born() || n.options.TLS != nil {
		return
	}
	self := s.Nodes[n.me.Node]
	member := self != nil && self.Incarnation == n.me.Incarnation
	if member {
		if err := n.takeSecrets(ownSecrets(s)); err != nil {
			n.log.Warn("cannot install the automatically generated cluster secret on this node", "error", err)
		}
	}
	switch {
	case s.Secret != "" && member && n.secret.follows != s.Secret:
		n.bus.RequireSecret()
		n.dropFormer(s.Secret)
		if err := n.noteSecret(s.Secret); err != nil {
			n.log.Warn("cannot record on disk that the cluster now requires authentication; retrying", "error", err)
			return
		}
		n.secret.follows = s.Secret
		n.log.Info("all nodes have the cluster secret; bus connections now require authentication")
	case s.Secret != "":
		n.bus.RequireSecret()
	case !n.secret.required.Load() && n.secret.follows != clearAllowed: // not all nodes know it
		n.bus.AllowClear()
		n.secret.follows = clearAllowed
	}
}

// dropFormer forgets what withFormer added, once all nodes know what was set.
func (n *Node) dropFormer(required string) {
	former := n.secret.former
	if former == nil || former.Has(required) {
		return
	}
	if r := n.knownSecrets(); r.Has(former.ID()) {
		n.knowSecrets(slices.DeleteFunc(slices.Clone(r), func(x *secret.Secret) bool { return former.Has(x.ID()) }))
	}
}

// clearAllowed is what Node.follows says where connections need not prove anything.
const clearAllowed = "clear"

// ownSecrets are the texts of those that the cluster made, "": none.
func ownSecrets(s *meta.State) string { return strings.TrimSpace(s.SecretText + " " + s.FormerText) }

// takeSecrets has this node know the secrets that the cluster made.
func (n *Node) takeSecrets(texts string) error {
	if texts == "" || n.passwords() == nil || n.secret.taken == texts {
		return nil
	}
	r, err := secret.ParseRing(texts)
	if err != nil {
		return errtext.Reword(err, "the secret in the cluster metadata is corrupt")
	}
	if store := n.metadata.store; store != nil { // before anybody proves it
		if err := store.SetSecretText(texts); err != nil {
			return err
		}
	}
	n.secret.taken = texts
	n.knowSecrets(r)
	return nil
}

// noteSecret writes down beside the metadata's log what connections prove.
func (n *Node) noteSecret(id string) error {
	if n.metadata.store == nil {
		return nil
	}
	return n.metadata.store.SetSecretID(id)
}

// noteSecretInIdentity writes down in node.json what meta.db has of the secret, in case that
// one of the two is lost.
func (n *Node) noteSecretInIdentity() error {
	id, texts := n.Meta().Secret, ""
	if n.passwords() != nil {
		texts = n.knownSecrets().Text()
	}
	if id == "" || id == n.me.Secret && texts == n.me.OwnSecret {
		return nil
	}
	n.me.Secret, n.me.OwnSecret = id, texts
	return n.me.Save()
}

// tellsSecret tells whether the metadata has what this node knows of secrets. An older leader
// that took it as a member has left that out.
func (n *Node) tellsSecret() bool {
	s := n.Meta()
	self := s.Nodes[n.me.Node]
	return s.Feature < meta.FeatureRelease2 || self == nil || self.Secret == n.secretID() && self.TakesSecret == (n.passwords() != nil)
}

// askSecret has this node know the cluster's secret before it joins, if it has one.
func (n *Node) askSecret() error {
	if n.passwords() == nil || n.knownSecrets() != nil {
		return nil
	}
	return n.askSecretByPassword()
}

// renewSecret is askSecret for a node that was refused, where others answer, for the secret that
// it knows.
func (n *Node) renewSecret(refused error) error {
	if n.passwords() == nil || n.knownSecrets() == nil || !errors.Is(refused, bus.ErrUnproven) {
		return nil
	}
	return n.askSecretByPassword()
}

func (n *Node) askSecretByPassword() error {
	for _, addr := range append(n.book.addresses(), n.joinAddresses()...) {
		text, err := n.askSecretAt(addr)
		if err != nil { // whoever it is: joining tells what is in the way
			continue
		}
		r, err := secret.ParseRing(text)
		if err != nil {
			return errtext.Reword(err, "the node at %s sent an invalid cluster secret", addr)
		}
		n.knowSecrets(r)
		n.bus.RequireSecret()
		return nil
	}
	return nil
}

func (n *Node) askSecretAt(addr string) (string, error) {
	ctx, cancel := context.WithTimeout(n.ctx, joinTimeout)
	defer cancel()
	b, who, err := n.bus.CallAddrByPassword(ctx, addr, kindSecret, nil)
	if err == nil && who.Proven == "" { // nobody's word is taken for it
		err = errors.New("the peer is not authenticated")
	}
	return string(b), err //nolint:wrapcheck // only looked at
}

// serveSecret answers only who has proven a password, or the secret.
func (n *Node) serveSecret(r bus.Request) {
	known := n.knownSecrets()
	if r.Peer == nil || r.Peer.Proven == "" || n.passwords() == nil || known == nil || n.bus.ClusterID() == "" {
		r.Refuse("the cluster secret cannot be sent over this connection")
		return
	}
	r.Reply([]byte(known.Text()))
}
