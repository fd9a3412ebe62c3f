package bus

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/cachedserver/cached/cluster/secret"
	"github.com/cachedserver/cached/internal/errtext"
)

// accept takes connections until the listener is closed.
func (b *Bus) accept() {
	for {
		nc, err := b.listener.Accept()
		if err != nil {
			select {
			case <-b.stop:
				return
			case <-time.After(10 * time.Millisecond): // out of descriptors, perhaps
			}
			if errors.Is(err, net.ErrClosed) {
				return
			}
			continue
		}
		if !b.mayConnect(nc.RemoteAddr()) {
			nc.Close()
			b.refuse("address", Peer{Addr: nc.RemoteAddr().String()}, notAdmitted)
			continue
		}
		h := b.handshakes.begin(nc, b.elapsed())
		if h == nil {
			nc.Close() // honest nodes try again
			b.refuse(causeFlood, Peer{Addr: nc.RemoteAddr().String()}, tooManyHandshakes)
			continue
		}
		if !b.track(nc) || !b.spawn(func() { b.greeted(nc, h) }) {
			b.handshakes.end(h)
			nc.Close()
		}
	}
}

const (
	notAdmitted       = "bus-port-allow does not allow this address"
	causeFlood        = "flood"
	tooManyHandshakes = "too many connection attempts are in progress, or they arrive too quickly"
)

func (b *Bus) mayConnect(from net.Addr) bool {
	if b.opts.Admits == nil {
		return true
	}
	at, _ := netip.ParseAddrPort(from.String()) // of a simulated network it is none
	return b.opts.Admits(at.Addr())
}

// greeted does the listener's part of the handshake, and then what the
// connection is for.
func (b *Bus) greeted(raw net.Conn, place *handshake) {
	defer b.untrack(raw)
	nc, h, peer, err := b.readHello(raw)
	b.handshakes.end(place)
	if err != nil {
		raw.Close()
		return
	}
	b.handshakes.know(peer.Addr)
	switch h.purpose {
	case purposeGossip:
		b.gossip.accepted(nc)
	case purposeStream:
		b.streamAccepted(nc, peer)
	default:
		b.framesAccepted(nc, peer, h)
	}
}

// readHello reads and judges a hello. The connection is the raw one, or TLS over it.
func (b *Bus) readHello(raw net.Conn) (net.Conn, hello, Peer, error) {
	raw.SetDeadline(time.Now().Add(b.opts.DialTimeout))
	stranger := Peer{Addr: raw.RemoteAddr().String()}
	setSocket(raw)
	nc, body, err := b.opened(raw)
	var h hello
	if err == nil {
		err = h.decode(body)
	}
	switch {
	case errors.Is(err, net.ErrClosed):
		select {
		case <-b.stop: // Close ended the handshake
		default: // newer handshakes displaced it
			b.refuse(causeFlood, stranger, tooManyHandshakes)
		}
		return nil, h, Peer{}, err
	case errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET): // a health check, or a peer that has stopped
		return nil, h, Peer{}, err
	case errors.Is(err, os.ErrDeadlineExceeded):
		b.refuse("the handshake timed out", stranger, "if this address is a node, check the network and the CPU load of both machines")
		return nil, h, Peer{}, err
	case errors.Is(err, errTLS):
		b.refuse(errTLS.Error(), stranger, err.Error())
		return nil, h, Peer{}, err
	case err != nil:
		b.refuse("the peer does not use the cluster bus protocol", stranger, err.Error())
		return nil, h, Peer{}, err
	}
	peer := stranger
	proven, refusal := b.verifyCaller(nc, body)
	if refusal == "" {
		peer, refusal = b.judge(&h, raw.RemoteAddr())
	}
	if proven != nil {
		peer.Proven = proven.secrets[0].ID()
	}
	if proven != nil && proven.user != "" { // it may say no more than a stranger until it knows the secret
		peer.ClusterID = ""
		if h.purpose != purposeOnce {
			refusal = errSecret
		}
	}
	if refusal == "" && peer.ClusterID == "" && h.purpose == purposeStream {
		refusal = "cluster: a node must join the cluster before it can send or receive snapshots"
	}
	w := welcome{refusal: refusal}
	switch {
	case refusal == errSecret && !overTLS(nc): // as a node begins that does not know of the secret yet
		b.stats.refused.Add(1)
	case refusal != "":
		cause, _, _ := strings.Cut(refusal, ":")
		b.refuse(cause, peer, refusal)
	default:
		w = welcome{version: peer.Version, id: b.ClusterID(), node: b.opts.Self, incarnation: b.opts.Incarnation}
	}
	answer := w.append(nil)
	err = writeGreeting(nc, answer)
	if err == nil && refusal == "" && proven != nil {
		err = writeGreeting(nc, proven.prove(secret.Listener, body, answer))
	}
	if err != nil {
		return nil, h, peer, err
	}
	if refusal != "" {
		return nil, h, peer, ErrRefused
	}
	nc.SetDeadline(time.Time{})
	return nc, h, peer, nil
}

// sameCluster reports whether a peer and this node are of one cluster for sure.
func (b *Bus) sameCluster(p Peer) bool {
	id := b.ClusterID()
	return id != "" && p.ClusterID == id
}

// acceptedKey names a peer's accepted connection of a purpose: the next one
// takes its place.
type acceptedKey struct {
	node NodeID
	why  purpose
}

// maxAccepted bounds the accepted connections, whatever names are claimed.
const maxAccepted = 16 << 10

func (b *Bus) framesAccepted(nc net.Conn, peer Peer, h hello) {
	c := b.newConn(peer.Node, func(c *conn, why error) { b.removeConn(c) })
	c.nc, c.remote, c.accepted, c.serial = nc, peer, true, h.serial
	old, ok := b.addAccepted(acceptedKey{peer.Node, h.purpose}, c)
	if !ok {
		nc.Close()
		return
	}
	if old != nil {
		// Nothing of the old connection may be handled behind what comes by the new.
		old.fail(errReplaced)
		<-old.readEnded
	}
	if !b.spawn(c.write) {
		c.fail(ErrClosed)
	}
	err := c.read()
	if f := b.disconnected.Load(); f != nil && h.purpose == purposeFrames {
		(*f)(peer.Node)
	}
	close(c.readEnded)
	c.fail(err)
	b.removeAccepted(c)
}

// addAccepted adds an accepted connection. It returns the one that it replaces. A
// connection that was dialled before the present one is refused.
func (b *Bus) addAccepted(at acceptedKey, c *conn) (old *conn, ok bool) {
	secured := c.secured()
	b.mu.Lock()
	defer b.mu.Unlock()
	switch { // greeted before RequireSecret, or before SetSecrets
	case b.closed, len(b.conns) >= maxAccepted, b.membership.required.Load() && !secured, at.why != purposeOnce && b.retired(&c.remote):
		return nil, false
	}
	if at.why != purposeOnce {
		old = b.acceptedConns[at]
		if old != nil && old.remote.Incarnation == c.remote.Incarnation && old.serial > c.serial {
			return nil, false
		}
		b.acceptedConns[at], c.acceptedAs = c, at
	}
	b.conns = append(b.conns, c)
	b.stats.connections.Add(1)
	return old, true
}

// removeAccepted removes a connection whose reader is through, not before: it may
// be broken and still be handling what it read.
func (b *Bus) removeAccepted(c *conn) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.acceptedConns[c.acceptedAs] == c {
		delete(b.acceptedConns, c.acceptedAs)
	}
}

// dial connects and does the dialler's part of the handshake. Who is there is
// checked if want is given. A node that has a secret, and whose cluster may not require it
// yet, begins in the clear and proves it when it is asked to.
func (b *Bus) dial(ctx context.Context, addr string, why purpose, want NodeID) (net.Conn, Peer, error) {
	if b.membership.required.Load() {
		return b.dialOnce(ctx, addr, why, want, provesSecret)
	}
	nc, peer, err := b.dialOnce(ctx, addr, why, want, provesNothing)
	if errors.Is(err, ErrUnproven) && b.opts.requires() {
		return b.dialOnce(ctx, addr, why, want, provesSecret)
	}
	return nc, peer, err
}

func (b *Bus) dialOnce(ctx context.Context, addr string, why purpose, want NodeID, proves proves) (net.Conn, Peer, error) {
	raw, err := b.opts.Network.Dial(ctx, addr)
	if err != nil {
		return nil, Peer{}, err
	}
	if !b.track(raw) {
		raw.Close()
		return nil, Peer{}, ErrClosed
	}
	defer b.untrack(raw)
	if deadline, ok := ctx.Deadline(); ok {
		raw.SetDeadline(deadline)
	}
	nc, peer, err := b.introduce(raw, addr, why, want, proves)
	if err != nil {
		raw.Close()
		return nil, Peer{}, err
	}
	nc.SetDeadline(time.Time{})
	b.handshakes.know(raw.RemoteAddr().String())
	return nc, peer, nil
}

// greet says who this is and hears whether that is welcome.
func (b *Bus) greet(nc net.Conn, h hello) (w welcome, err error) {
	err = writeGreeting(nc, h.append(nil))
	if err != nil {
		return w, b.explainNoAnswer(err)
	}
	body, err := readGreeting(nc)
	if err == nil {
		err = w.decode(body)
	}
	if err != nil {
		return w, b.explainNoAnswer(err)
	}
	return w, nil
}

// explainNoAnswer adds the likeliest reasons to a greeting that was not understood.
func (b *Bus) explainNoAnswer(err error) error {
	var clear tls.RecordHeaderError
	err = withoutPorts(err)
	switch {
	case b.opts.TLS != nil && errors.As(err, &clear):
		return errtext.Reword(errors.Join(ErrHandshake, err), "this node uses TLS, but the peer does not; tls-cluster must be the same on all nodes")
	case b.opts.TLS != nil && strings.Contains(err.Error(), "certificate"): // crypto/tls does not export the alerts that a peer sends
		return errtext.Reword(errors.Join(ErrHandshake, err), "%v; tls-cluster must be the same on all nodes. If it is, check that each certificate is valid and signed by the CA in tls-cluster-ca-cert-file or tls-ca-cert-file", err)
	case errors.Is(err, errLongGreeting):
		return errtext.Classify(ErrHandshake, err)
	case errors.Is(err, errNoBus):
		return errtext.Reword(errors.Join(ErrHandshake, err), "either that port is not a bus port (16379 by default), or the nodes have different TLS settings (tls-cluster)")
	case !errors.Is(err, os.ErrDeadlineExceeded):
		return errtext.Reword(errors.Join(ErrHandshake, err), "%v. On that node, tls-cluster must be the same and bus-port-allow must include this node", readable(err))
	}
	return err
}

func (b *Bus) introduce(raw net.Conn, addr string, why purpose, want NodeID, proves proves) (net.Conn, Peer, error) {
	setSocket(raw)
	nc := raw
	if b.opts.TLS != nil {
		conf := b.opts.TLS.Clone()
		if conf.ServerName == "" {
			conf.ServerName, _, _ = net.SplitHostPort(addr)
		}
		nc = tls.Client(underTLS(nc), conf)
	}
	h := hello{oldest: oldestVersion, newest: newestVersion, purpose: why, cluster: b.opts.ClusterName,
		id: b.ClusterID(), node: b.opts.Self, incarnation: b.opts.Incarnation, want: want, serial: b.serial.Add(1)}
	var w welcome
	var err error
	var by string
	if proves != provesNothing {
		nc, w, by, err = b.greetSecured(nc, h, proves)
	} else {
		w, err = b.greet(nc, h)
	}
	if err != nil {
		return nil, Peer{}, err
	}
	switch {
	case w.refusal == errSecret:
		return nil, Peer{}, ErrUnproven
	case w.refusal != "":
		return nil, Peer{}, errtext.Reword(ErrRefused, "%s", clip(w.reason()))
	case want != "" && w.node != want:
		return nil, Peer{}, errtext.Reword(ErrRefused, "the peer's address %s now belongs to another node (%s)", addr, clip(w.node))
	case w.version < oldestVersion || w.version > newestVersion:
		return nil, Peer{}, errtext.Reword(ErrRefused, "this node does not support the peer's protocol version (%d); upgrade the older node", w.version)
	case w.id != "" && h.id != "" && w.id != h.id:
		return nil, Peer{}, errtext.Reword(ErrRefused, "the peer belongs to another cluster")
	}
	return nc, Peer{Node: w.node, Incarnation: w.incarnation, ClusterID: w.id, Addr: addr, Version: w.version, Proven: by}, nil
}
