package bus

import (
	"errors"
	"fmt"
)

var (
	// ErrUnsent says that a call surely had no effect: it never left, or was
	// refused before anybody handled it.
	ErrUnsent = errors.New("cluster bus: the request was not sent")
	// ErrUnknown says that a call was sent and not answered: it may have been
	// handled, or may still be.
	ErrUnknown = errors.New("cluster bus: the request was sent, but no reply arrived")
	// ErrClosed is the reason when the bus or the transport was closed.
	ErrClosed = errors.New("cluster bus: closed")
	// ErrBusy is the reason when too many bytes wait for the peer already.
	ErrBusy = errors.New("cluster bus: the send queue for this peer is full")
	// ErrRefused is the reason when the peer will not talk to this node: another
	// cluster, another version, another node than meant.
	ErrRefused = errors.New("cluster bus: request refused")
	// ErrUnproven is ErrRefused by a peer that wants another secret proven, or one at all.
	ErrUnproven = fmt.Errorf("%w: the cluster requires authentication: start this node with the same cluster-secret. "+
		"If the cluster has no cluster-secret, use the same password (requirepass)", ErrRefused)
	// ErrHandshake is the reason when the peer accepted the connection but ended the handshake
	// without a reply, as it does for a wrong TLS setting or an address that is not allowed.
	ErrHandshake = errors.New("handshake failed")
	// ErrBroken says that a snapshot stream ended before its end mark, or that a
	// chunk of it was damaged.
	ErrBroken = errors.New("cluster bus: stream broken")
	// ErrTooLarge says that a message is longer than Options.MaxMessage.
	ErrTooLarge = errors.New("cluster bus: message too large")

	// ErrUnhandled is the reason when the peer does not know the kind of call: its program is of an
	// earlier release.
	ErrUnhandled = errors.New("the peer does not support this request; it may be starting or running an older release")

	errTimeout = errors.New("timeout waiting for a reply")
	errFrame   = errors.New("cluster bus: malformed frame")
)

// unsent and unknown wrap the cause, so that errors.Is finds both.
func unsent(to string, why error) error {
	return fmt.Errorf("%w to %s: %w", ErrUnsent, to, why)
}

func unknown(to string, why error) error {
	return fmt.Errorf("%w from %s: %w", ErrUnknown, to, why)
}
