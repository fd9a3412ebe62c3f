package bus

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/cluster/secret"
	"github.com/cachedserver/cached/internal/errtext"
	turns "github.com/cachedserver/cached/internal/handshake"
)

// A cluster that has a secret speaks TLS 1.3 with certificates that each process makes for
// itself and that nobody checks. Inside, both sides prove that they know the secret, the
// caller first:
//
//	caller    hello     as in the clear
//	          proofs    of each secret that it knows, this TLS connection and the hello
//	listener  welcome   as in the clear
//	          proof     of one of these, and the welcome; none behind a refusal
//
// Before the caller's proof is right a listener sends nothing that depends on the secret or
// on the cluster. Somebody in the middle has two TLS connections, so that no proof of one
// holds on the other; a recorded proof is of a connection that is no more; and one that is
// sent back to its maker is of the wrong role.
//
// The port is the same as that of clear connections: TLS begins with the byte 22, a
// greeting with "c".

const (
	secretExporter = "EXPORTER-cached-cluster-secret"
	tlsHandshake   = 22 // the type of a connection's first record
)

// errSecret refuses callers that do not prove that they know the secret, whatever they did.
const errSecret = "secret: all nodes of a cluster need the same cluster-secret"

// membership decides who is taken for a node of the cluster.
type membership struct {
	tls      func() (*tls.Config, error) // of connections that prove something; made when the first is
	secrets  atomic.Pointer[secret.Ring] // that this node knows; never nil
	required atomic.Bool                 // nothing goes in the clear
	since    atomic.Int64                // when RequireSecret changed that, by elapsed; 0: never

	mu      sync.Mutex
	guesses map[string]time.Duration // networks that proved a password lately, by elapsed; guarded by mu
}

// requires tells whether connections can be made to prove anything.
func (o *Options) requires() bool {
	return o.TLS == nil && (o.Secrets != nil || HasPassword(o.Passwords))
}

var errRetired = errors.New("the connection uses an old cluster secret that is no longer accepted")

// SetSecrets sets what this node knows from now on. Connections that proved another secret end.
func (b *Bus) SetSecrets(r secret.Ring) {
	b.membership.secrets.Store(&r)
	b.renew(func(c *conn) bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return b.retired(&c.remote)
	}, errRetired)
}

// retired tells whether a connection proved a secret that this node takes no longer, or a password.
func (b *Bus) retired(far *Peer) bool {
	return far.Proven != "" && !b.membership.secrets.Load().Has(far.Proven)
}

// RequireSecret ends what Options.AllowClear and AllowClear allow, and all connections that
// proved nothing.
func (b *Bus) RequireSecret() {
	canProve := b.opts.TLS == nil && len(*b.membership.secrets.Load()) > 0 || b.opts.requires()
	if !canProve || b.membership.required.Swap(true) {
		return
	}
	b.membership.since.Store(int64(b.elapsed()))
	b.handshakes.forget()
	b.renew(func(c *conn) bool { return !c.secured() }, errors.New("reconnecting because the cluster now requires authentication"))
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, o := range b.others {
		if o.clear {
			o.nc.Close()
		}
	}
}

// AllowClear is for a node that has joined a cluster of which not all nodes know the secret.
func (b *Bus) AllowClear() { b.membership.required.Store(false) }

func overTLS(nc net.Conn) bool {
	_, over := nc.(*tls.Conn)
	return over
}

// secured tells whether a connection stands, and over TLS.
func (c *conn) secured() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return overTLS(c.nc)
}

// justRequired tells whether members may not have heard yet that the secret is required.
func (b *Bus) justRequired() bool {
	since := b.membership.since.Load()
	return since > 0 && b.elapsed()-time.Duration(since) < 10*time.Second
}

// encrypted tells whether all that this node sends and takes goes over TLS.
func (b *Bus) encrypted() bool { return b.opts.TLS != nil || b.membership.required.Load() }

// anonymousTLS is for both sides, with a certificate that says nothing.
func anonymousTLS() (*tls.Config, error) {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("cannot generate a TLS certificate for the cluster bus: %w", err)
	}
	form := x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC)}
	cert, err := x509.CreateCertificate(rand.Reader, &form, &form, public, private)
	if err != nil {
		return nil, fmt.Errorf("cannot generate a TLS certificate for the cluster bus: %w", err)
	}
	return &tls.Config{
		MinVersion: tls.VersionTLS13, InsecureSkipVerify: true, SessionTicketsDisabled: true, // the secret is what counts
		Certificates: []tls.Certificate{{Certificate: [][]byte{cert}, PrivateKey: private}},
	}, nil
}

// keyingMaterial is what the two ends of a TLS connection share, and nobody else.
func keyingMaterial(nc *tls.Conn) ([]byte, error) {
	state := nc.ConnectionState()
	return state.ExportKeyingMaterial(secretExporter, nil, 32) //nolint:wrapcheck // told with what failed
}

// opened reads the first greeting of an accepted connection. The connection that is
// returned goes on behind it: the given one, or TLS over it.
func (b *Bus) opened(nc net.Conn) (net.Conn, []byte, error) {
	if b.opts.TLS != nil {
		return b.greetedOver(underTLS(nc), b.opts.TLS)
	}
	var head [6]byte // a greeting's, and less than any record of TLS
	if _, err := io.ReadFull(nc, head[:]); err != nil {
		return nc, nil, err
	}
	if head[0] != tlsHandshake {
		body, err := readGreeting(io.MultiReader(bytes.NewReader(head[:]), nc))
		return nc, body, err
	}
	conf, err := b.membership.tls()
	if err != nil {
		return nc, nil, err
	}
	begun := underTLS(nc)
	begun.in = io.MultiReader(bytes.NewReader(head[:]), begun.in)
	return b.greetedOver(begun, conf)
}

// serveTLS runs the listener's side of a handshake. Known hosts do not wait for a turn, because replication
// comes before all other work.
func (b *Bus) serveTLS(raw *recordConn, conf *tls.Config) (*tls.Conn, error) {
	if b.handshakes.knows(raw.RemoteAddr().String()) {
		nc := tls.Server(raw, conf)
		return nc, nc.Handshake() //nolint:wrapcheck // the caller wraps it
	}
	queued := &turns.Conn{Conn: raw, Queue: turns.Bus}
	nc := tls.Server(queued, conf)
	return nc, queued.Run(nc, b.opts.DialTimeout)
}

func (b *Bus) greetedOver(raw *recordConn, conf *tls.Config) (net.Conn, []byte, error) {
	nc, err := b.serveTLS(raw, conf)
	if err != nil {
		return nc, nil, fmt.Errorf("%w: %w", errTLS, err)
	}
	body, err := readGreeting(nc)
	return nc, body, err
}

// greetSecured greets over TLS, and has the other side prove the same secret. It returns which.
func (b *Bus) greetSecured(raw net.Conn, h hello, what proves) (nc *tls.Conn, w welcome, by string, err error) {
	conf, err := b.membership.tls()
	if err != nil {
		return nil, w, "", err
	}
	nc = tls.Client(underTLS(raw), conf)
	if err := nc.Handshake(); err != nil {
		return nc, w, "", b.explainNoAnswer(err)
	}
	key, err := keyingMaterial(nc)
	if err != nil {
		return nc, w, "", fmt.Errorf("cannot authenticate the TLS connection: %w", err)
	}
	own := b.ownCredential(key, what)
	if own == nil {
		return nc, w, "", ErrUnproven
	}
	greeting := h.append(nil)
	err = errors.Join(writeGreeting(nc, greeting), writeGreeting(nc, own.prove(secret.Caller, greeting)))
	if err != nil {
		return nc, w, "", withoutPorts(err)
	}
	answer, err := readGreeting(nc)
	if err == nil {
		err = w.decode(answer)
	}
	if err != nil || w.refusal != "" {
		return nc, w, "", err
	}
	proof, err := readGreeting(nc)
	if err == nil {
		if s := own.verify(proof, secret.Listener, greeting, answer); s != nil {
			return nc, w, s.ID(), nil
		}
	}
	return nc, w, "", errtext.Reword(ErrRefused, "the peer did not prove that it has this cluster's secret")
}

// withoutPorts leaves out the ports of a connection, so that the same obstacle reads the
// same each time.
func withoutPorts(err error) error {
	var op *net.OpError
	if errors.As(err, &op) {
		return op.Err
	}
	return err
}
