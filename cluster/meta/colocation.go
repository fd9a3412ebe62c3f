package meta

import (
	"time"

	"github.com/cachedserver/cached/internal/errtext"
	"github.com/cachedserver/cached/internal/layout"
)

// Colocation holds the rules that keep keys in the last partition, and the attempts to change them.
// See ../COLOCATION.md.
type Colocation struct {
	Rules   *layout.Rules `json:"rules,omitempty"`
	Version uint64        `json:"version,omitempty"` // counts the changes of Rules
	Decided uint64        `json:"decided,omitempty"` // counts the attempts that were committed or aborted

	// These fields are zero until a rule is withdrawn. Since FeatureRelease10.
	Released  uint64        `json:"released,omitempty"`  // the last Version that took keys out of the last partition
	Withdrawn *layout.Rules `json:"withdrawn,omitempty"` // the keys that were colocated, and that detection must leave alone

	// Emptied has, by database, the last attempt that changed its kind. Since FeatureRelease12.
	Emptied map[int]uint64 `json:"emptied,omitempty"`

	// These fields are set while attempt Decided+1 is pending.
	Next      *layout.Rules `json:"next,omitempty"`
	Releasing bool          `json:"releasing,omitempty"` // Next lacks some keys of Rules, and may be nil
	Switch    []int         `json:"switch,omitempty"`    // the databases that change their kind, while the rules stay
	Timeout   time.Duration `json:"timeout,omitempty"`
}

// Colocating reports whether an attempt to change the rules or the kind of a database is undecided.
func (s *State) Colocating() bool {
	return s.Colocation.Next != nil || s.Colocation.Releasing || s.Colocation.Switch != nil
}

// CheckRelease returns an error if some node cannot withdraw a rule.
func (s *State) CheckRelease() error {
	if s.Feature < FeatureRelease10 {
		return errtext.Reword(ErrRefused, "some nodes cannot withdraw a colocation rule; upgrade all nodes first")
	}
	return nil
}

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
	case c.Kind == BeginColocation || c.Kind == BeginRelease || c.Kind == BeginSwitch:
		return s.beginColocation(c)
	case !s.Colocating() || c.Attempt != x.Decided+1:
		return errAttemptEnded
	case c.Kind == CommitColocation && x.Switch != nil:
		s.commitSwitch()
	case c.Kind == CommitColocation:
		x.commit()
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
	switch c.Kind {
	case BeginRelease:
		return s.beginRelease(c)
	case BeginSwitch:
		return s.beginSwitch(c)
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

func (s *State) beginRelease(c *Command) error {
	if err := s.CheckRelease(); err != nil {
		return err
	}
	x := &s.Colocation
	if c.Rules.Covers(x.Rules) {
		return errtext.Reword(ErrStale, "these keys are not colocated")
	}
	x.Next, x.Releasing, x.Timeout = c.Rules, true, c.Period
	return nil
}

func (x *Colocation) commit() {
	if x.Version++; x.Releasing {
		x.Released = x.Version
	}
	ever, err := x.Withdrawn.Union(x.Rules)
	if err == nil {
		x.Withdrawn, err = ever.Without(x.Next)
	}
	if err != nil { // there are too many prefixes to list
		x.Withdrawn = layout.Everything()
	}
	x.Rules = x.Next
}

func (x *Colocation) endAttempt() {
	x.Decided, x.Next, x.Releasing, x.Switch, x.Timeout = x.Decided+1, nil, false, nil, 0
}
