package wire

import (
	"encoding/json"
	"errors"

	"github.com/cachedserver/cached/cluster/bus"
	"github.com/cachedserver/cached/cluster/group"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/errtext"
)

// What went wrong with a proposal or a call, for errors.Is.
var (
	// ErrNotLeader: the entry was surely not logged; this node does not lead the partition.
	ErrNotLeader = errors.New("the request reached a node that is not the leader")
	// ErrUnknown: the entry may be committed later, or the call may have been answered.
	ErrUnknown = errors.New("the request was not confirmed and may or may not have taken effect")
	// ErrUnsent: the call surely never left this node.
	ErrUnsent = errors.New("the request was not sent")
	// ErrBusy: the entry was surely not logged, since the log is at its bound, or leadership is
	// being transferred; try again soon.
	ErrBusy = errors.New("writes are paused because the Raft log is full or the leader is changing; retry shortly")
	// ErrClosed: the node is closing; nothing was done.
	ErrClosed = errors.New("this node is shutting down")
)

// Outcome turns a group's error into the package's own.
func Outcome(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, group.ErrUnknown):
		return ErrUnknown
	case errors.Is(err, group.ErrBusy):
		return ErrBusy
	}
	return ErrNotLeader
}

// verdict carries an error between nodes so that errors.Is still finds it.
type verdict struct {
	Text string `json:"text"`
	Is   int    `json:"is"` // 1 + index in verdicts; 0: none of them
}

var verdicts = []error{ErrNotLeader, ErrUnknown, ErrBusy, meta.ErrStale, meta.ErrNoNode, meta.ErrOlder, meta.ErrRefused, ErrOtherShape}

// EncodeVerdict encodes an error for another node. It returns nil for nil.
func EncodeVerdict(err error) []byte {
	if err == nil {
		return nil
	}
	v := verdict{Text: err.Error()}
	for i, known := range verdicts {
		if errors.Is(err, known) {
			v.Is = i + 1
			break
		}
	}
	b, _ := json.Marshal(v) //nolint:errcheck // two plain fields
	return b
}

// DecodeVerdict reverses EncodeVerdict. A malformed verdict becomes ErrUnknown.
func DecodeVerdict(b []byte) error {
	if len(b) == 0 {
		return nil
	}
	var v verdict
	if json.Unmarshal(b, &v) != nil {
		return ErrUnknown
	}
	var known error
	if v.Is > 0 && v.Is <= len(verdicts) {
		known = verdicts[v.Is-1]
	}
	return errtext.Reword(known, "%s", v.Text)
}

// BusError turns the bus's errors into the package's own.
func BusError(err error) error {
	switch {
	case errors.Is(err, bus.ErrUnsent):
		return errtext.Classify(ErrUnsent, err)
	case errors.Is(err, bus.ErrUnknown):
		return errtext.Classify(ErrUnknown, err)
	}
	return err
}

// ErrOtherShape: the machine of a node was made for another number of partitions.
var ErrOtherShape = errors.New("restart it to use the cluster's partition count")
