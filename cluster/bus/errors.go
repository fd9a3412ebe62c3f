package bus

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"github.com/cachedserver/cached/internal/errtext"
)

var (
	// ErrUnsent says that a call surely had no effect: it never left, or was
	// refused before anybody handled it.
	ErrUnsent = errors.New("cannot send a request")
	// ErrUnknown says that a call was sent and not answered: it may have been
	// handled, or may still be.
	ErrUnknown = errors.New("no reply")
	// ErrClosed is the reason when the bus or the transport was closed.
	ErrClosed = errors.New("the cluster bus connection was shut down")
	// ErrBusy is the reason when too many bytes wait for the peer already.
	ErrBusy = errors.New("the send queue for this peer is full")
	// ErrRefused is the reason when the peer will not talk to this node: another
	// cluster, another version, another node than meant.
	ErrRefused = errors.New("the cluster bus connection was refused")
	// ErrUnproven is ErrRefused by a peer that wants another secret proven, or one at all.
	ErrUnproven = errtext.Reword(ErrRefused, "authentication failed. Start this node with the same cluster-secret as the other nodes. "+
		"If they have none, use the same password (requirepass)")
	// ErrHandshake is the reason when the peer accepted the connection but ended the handshake
	// without a reply, as it does for a wrong TLS setting or an address that is not allowed.
	ErrHandshake = errors.New("handshake failed")
	// ErrBroken says that a snapshot stream ended before its end mark, or that a
	// chunk of it was damaged.
	ErrBroken = errors.New("snapshot transfer failed")
	// ErrTooLarge says that a message is longer than Options.MaxMessage.
	ErrTooLarge = errors.New("the message is too large for the cluster bus")

	errTLS     = errors.New("TLS handshake failed")
	errReplied = errors.New("the peer replied with an error")
	errTimeout = errors.New("timed out")
	errFrame   = errors.New("malformed cluster bus message")
)

// unsent and unknown wrap the cause, so that errors.Is finds both.
func unsent(to string, why error) error {
	node := NodeOf(raft.ServerID(to))
	err := fmt.Errorf("%w to %s: %w", ErrUnsent, node, readable(why))
	if errors.Is(why, ErrRefused) || errors.Is(why, ErrHandshake) {
		return errtext.Reword(err, "handshake with %s failed: %v", node, why)
	}
	return err
}

func unknown(to string, why error) error {
	return fmt.Errorf("%w from %s: %w", ErrUnknown, NodeOf(raft.ServerID(to)), readable(why))
}

// interrupted is like unknown, for a call whose connection was closed by either side.
func interrupted(to string, why error) error {
	if why == errTimeout {
		return unknown(to, why)
	}
	return errtext.Reword(unknown(to, why), "the request to %s was interrupted: %v", NodeOf(raft.ServerID(to)), readable(why))
}

// errorReply quotes a peer's error reply. The outcome is ErrUnsent or ErrUnknown.
func errorReply(outcome error, from string, reply error) error {
	return errtext.Reword(errors.Join(outcome, reply), "%s replied: %v", NodeOf(raft.ServerID(from)), reply)
}

// readable rewords the standard library's bare sentinels for an operator.
func readable(err error) error {
	switch err {
	case context.DeadlineExceeded:
		return errtext.Reword(err, "timed out")
	case context.Canceled:
		return errtext.Reword(err, "the request was canceled")
	case io.EOF, io.ErrUnexpectedEOF:
		return errtext.Reword(err, "the peer closed the connection")
	}
	return err
}
