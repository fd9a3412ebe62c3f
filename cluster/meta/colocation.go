package meta

import (
	"time"

	"github.com/cachedserver/cached/internal/errtext"
	"github.com/cachedserver/cached/internal/layout"
)

// Colocation holds the rules that keep keys in the last partition, and the attempts to extend them.
// See ../COLOCATION.md.
type Colocation struct {
	Rules   *layout.Rules `json:"rules,omitempty"`
	Version uint64        `json:"version,omitempty"` // counts the changes of Rules
	Decided uint64        `json:"decided,omitempty"` // counts the attempts that were committed or aborted

	// These fields are set while attempt Decided+1 is pending.
	Next    *layout.Rules `json:"next,omitempty"`
	Timeout time.Duration `json:"timeout,omitempty"`
}

// Colocating reports whether an attempt to colocate more keys is undecided.
func (s *State) Colocating() bool { return s.Colocation.Next != nil }

// CheckColocation returns the reason why the metadata does not allow a new rule now, or nil.
func (s *State) CheckColocation() error {
	if s.Born() && s.Feature < FeatureRelease9 {
		return errtext.Reword(ErrRefused, "some nodes do not support colocated prefixes; upgrade all nodes first")
	}
	return s.checkAtRest()
}

func (s *State) applyColocation(c *Command) error {
	x := &s.Colocation
	switch {
	case c.Kind == BeginColocation:
		return s.beginColocation(c)
	case !s.Colocating() || c.Attempt != x.Decided+1:
		return errAttemptEnded
	case c.Kind == CommitColocation:
		x.Rules, x.Version = x.Next, x.Version+1
	}
	x.endAttempt()
	return nil
}

func (s *State) beginColocation(c *Command) error {
	if err := s.CheckColocation(); err != nil {
		return err
	}
	x := &s.Colocation
	if s.Splitting() || s.Colocating() || c.Attempt != x.Decided+1 {
		return errAttemptPending
	}
	next, err := x.Rules.Union(c.Rules)
	if err != nil {
		return errtext.Reword(ErrRefused, "%v", err)
	}
	if next.Equal(x.Rules) {
		return errtext.Reword(ErrStale, "these keys are already colocated")
	}
	x.Next, x.Timeout = next, c.Period
	return nil
}

func (x *Colocation) endAttempt() { x.Decided, x.Next, x.Timeout = x.Decided+1, nil, 0 }
