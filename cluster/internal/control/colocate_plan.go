package control

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/cachedserver/cached/cluster/internal/replicas"
	"github.com/cachedserver/cached/cluster/meta"
	"github.com/cachedserver/cached/internal/errtext"
	"github.com/cachedserver/cached/internal/layout"
)

// This file plans a move. A preview and the move itself use the same plan.

// ColocationChange is a request to change the rules.
type ColocationChange struct {
	// Rules has the syntax of the colocate setting. An exception such as "!cache:" also withdraws the present rules for
	// its keys, and "!*" withdraws all rules.
	Rules []string
	// Drop allows evicting some of the withdrawn keys if the move is too large otherwise.
	Drop bool
	// From, if set, is ColocationPlan.From of a preview. The change is refused if the rules differ by now.
	From *string
}

// ColocationPlan describes the effect of changing the rules.
type ColocationPlan struct {
	Rules    []string                    `json:"rules"`    // all rules afterwards
	Changes  bool                        `json:"changes"`  // false if the present rules are the same
	Prefixes map[string]replicas.KeySize `json:"prefixes"` // the keys that become colocated, by new rule
	Total    replicas.KeySize            `json:"total"`    // of Prefixes
	Limit    int64                       `json:"limit"`    // of Moved
	Pause    time.Duration               `json:"pause"`    // an estimate

	From      string           `json:"from"`                // the present rules
	Withdrawn []string         `json:"withdrawn,omitempty"` // selects the keys that are no longer colocated afterwards
	Released  replicas.KeySize `json:"released,omitzero"`   // the size of those keys
	Evictable replicas.KeySize `json:"evictable,omitzero"`  // the part of Released that may be dropped
	Drop      int64            `json:"drop,omitempty"`      // the bytes of Evictable that are dropped first
}

// Moved returns the bytes that the move copies in both directions.
func (p *ColocationPlan) Moved() int64 { return p.Total.Bytes + p.Released.Bytes - p.Drop }

// These errors refuse a change of the rules.
var (
	// ErrMoveTooLarge means that ColocationPlan.Moved exceeds ColocationPlan.Limit, a quota or the memory.
	ErrMoveTooLarge = errors.New("too much data to colocate")
	// ErrChangeRefused means that a retry of the same ColocationChange would fail too.
	ErrChangeRefused = errors.New("the colocation rules cannot be changed")
)

const (
	// These estimate the pause. The copy and the deletion each scan the keys too.
	basePause    = 100 * time.Millisecond
	pausePerKey  = 5 * time.Microsecond
	pausePerByte = 15 * time.Nanosecond

	// maxMoveMiB is the largest value of cluster-max-write.
	maxMoveMiB = 512
)

// move is a plan with its parsed rules.
type move struct {
	ColocationPlan
	next     *layout.Rules
	added    *layout.Rules // the keys that the request colocates, including those that already are
	released *layout.Rules // the keys that leave the last partition
}

// PlanColocation measures the keys that ColocationChange.Rules would move, and changes nothing. The plan is also valid
// if the error is ErrMoveTooLarge.
func (co *Coordinator) PlanColocation(ctx context.Context, rules ...string) (plan ColocationPlan, err error) {
	m, err := co.planMove(ctx, co.metadata.Meta(), ColocationChange{Rules: rules})
	return m.ColocationPlan, err
}

func (co *Coordinator) planMove(ctx context.Context, s *meta.State, c ColocationChange) (m move, err error) {
	if m, err = resolveChange(s, c); err != nil {
		return m, errtext.Reword(ErrChangeRefused, "%v", err)
	}
	machine, ok := co.options.Machine.(replicas.Colocator)
	if !ok {
		return m, replicas.ErrNoColocator
	}
	if m.Limit = machine.LargestWrite(); !m.Changes {
		return m, nil
	}
	began := time.Now()
	if err := co.measureMove(ctx, &m); err != nil {
		return m, err
	}
	if m.Pause = basePause; s.MaxPartitions() == 1 { // no key moves
		return m, nil
	}
	scan := time.Since(began)
	err = co.fitMove(ctx, s.Colocation.Rules, &m, c.Drop)
	keys := m.Total.Keys + m.Released.Keys - int64(float64(m.Evictable.Keys)*float64(m.Drop)/float64(max(m.Evictable.Bytes, 1)))
	m.Pause += 2*scan + time.Duration(keys)*pausePerKey + time.Duration(m.Moved())*pausePerByte
	return m, err
}

// fitMove checks a move against its limit, the quotas and the memory of the nodes. If it fits only without some
// evictable keys, fitMove sets Drop if that is allowed, and suggests it otherwise.
func (co *Coordinator) fitMove(ctx context.Context, from *layout.Rules, m *move, mayDrop bool) error {
	ctx, cancel := context.WithTimeout(ctx, replicas.MeasureTimeout)
	defer cancel()
	size := m.Total.Plus(m.Released)
	noRoom := co.checkMoveFits(ctx, from, m.next, size, false)
	if noRoom != nil && !errors.Is(noRoom, ErrMoveTooLarge) || noRoom == nil && size.Bytes <= m.Limit {
		return noRoom
	}
	drop := min(m.Evictable.Bytes, size.Bytes-m.Limit/2) // half of the limit is left for the keys that are written meanwhile
	helps := m.Evictable.Bytes > 0 && size.Bytes-m.Evictable.Bytes <= m.Limit
	if noRoom != nil && helps {
		drop = m.Evictable.Bytes
		err := co.checkMoveFits(ctx, from, m.next, size, m.Total.Bytes == 0) // keys that become colocated are never dropped
		if helps = err == nil; !helps && !errors.Is(err, ErrMoveTooLarge) {
			return err
		}
	}
	if helps && mayDrop {
		m.Drop = drop
		return nil
	}
	var reasons []string
	if size.Bytes > m.Limit {
		reasons = append(reasons, overLimit(size.Bytes, m.Limit))
	}
	if noRoom != nil {
		reasons = append(reasons, noRoom.Error())
	}
	text := strings.Join(reasons, ". In addition, ")
	switch {
	case helps:
		text += ". Alternatively, repeat the command with --drop-evictable, which evicts withdrawn keys so that the rest fits"
	case mayDrop:
		text += ". Dropping the evictable keys would not be enough"
	}
	return errtext.Reword(ErrMoveTooLarge, "%s", text)
}

// overLimit explains how to proceed with a move that exceeds its limit.
func overLimit(bytes, limit int64) string {
	advice := "Move"
	if need := mebibytesUp(withSlack(bytes)); mebibytesUp(bytes) <= maxMoveMiB {
		advice = fmt.Sprintf("Raise cluster-max-write to %dmb, which allows a longer pause, move", min(need, maxMoveMiB))
	}
	return fmt.Sprintf("the keys take %d MiB, but at most %d MiB (cluster-max-write) can move at once; nothing was changed. "+
		"%s fewer keys at a time by naming longer prefixes, or use cached migrate to fill a new cluster that has the right colocate setting",
		mebibytesUp(bytes), limit>>20, advice)
}

// resolveChange returns a move without its sizes.
func resolveChange(s *meta.State, c ColocationChange) (m move, err error) {
	change, err := layout.ParseChange(c.Rules...)
	if err != nil {
		return m, err
	}
	present := s.Colocation.Rules
	from := present
	if c.From != nil {
		if from, err = layout.ParseRules(*c.From); err != nil {
			return m, err
		}
	}
	if m.next, err = change.Apply(from); err != nil {
		return m, err
	}
	if !present.Equal(from) && !present.Equal(m.next) { // the latter follows an attempt with an unknown outcome
		return m, fmt.Errorf("the rules have changed from %q to %q since the preview; nothing was changed. Run the command again", from, present)
	}
	var errs [4]error
	m.added, errs[0] = change.Apply(nil)
	m.released, errs[1] = present.Without(m.next)
	_, errs[2] = present.Union(m.next) // see layout.Layout.During
	_, errs[3] = present.Intersection(m.next)
	if err = cmp.Or(errs[:]...); err == nil && m.released != nil {
		err = s.CheckRelease()
	}
	m.ColocationPlan = ColocationPlan{
		Rules: m.next.Words(), Changes: !m.next.Equal(present), Prefixes: map[string]replicas.KeySize{}, From: present.String(), Withdrawn: m.released.Words(),
	}
	return m, err
}

func (co *Coordinator) measureMove(ctx context.Context, m *move) (err error) {
	ctx, cancel := context.WithTimeout(ctx, replicas.MeasureTimeout)
	defer cancel()
	if m.added == nil {
		err = co.metadata.Meta().CheckColocation()
	} else {
		m.Prefixes, err = co.measureRules(ctx, m.added)
	}
	for _, size := range m.Prefixes { // order: a sum
		m.Total = m.Total.Plus(size)
	}
	if err != nil || m.released == nil {
		return err
	}
	a, err := co.askLastLeader(ctx, replicas.SplitRequest{Step: replicas.StepMeasureRelease, Move: true, Rules: m.released})
	m.Released, m.Evictable = a.Released, a.Evictable
	return err
}
