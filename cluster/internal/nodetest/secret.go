package nodetest

import "github.com/cachedserver/cached/cluster/secret"

// Proving says why not all of them require the cluster's secret.
func Proving(s *secret.Secret, all ...*Peer) func() string {
	return func() string {
		for _, n := range all {
			if got := n.Meta().Secret; got != s.ID() {
				return n.ID() + " has in its metadata: " + got
			}
			store := n.Metadata.Store()
			if noted, err := store.SecretID(); err != nil || noted != s.ID() {
				return n.ID() + " has not noted it"
			}
		}
		return ""
	}
}

// password is that of one user, on a node that knows it.
type password struct{ user, digest string }

// The passwords that tests give to nodes.
var (
	RightPassword = password{"default", "right"}
	WrongPassword = password{"default", "wrong"}
	proofs        = map[password]*secret.Secret{
		RightPassword: secret.OfPassword("default", "right"), WrongPassword: secret.OfPassword("default", "wrong"),
	}
)

func (p password) Own() (string, *secret.Secret) { return p.user, proofs[p] }

func (p password) Of(user string) []*secret.Secret {
	if user != p.user {
		return nil
	}
	return []*secret.Secret{proofs[p]}
}

// Closed says why not all of them require a secret that the cluster made itself.
func Closed(all ...*Peer) func() string {
	return func() string {
		known := all[0].Peers.KnownSecrets()
		if known == nil {
			return "there is no secret yet"
		}
		return Proving(known[0], all...)()
	}
}
