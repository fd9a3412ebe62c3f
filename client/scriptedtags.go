package client

import (
	"context"
	"strconv"
	"time"
)

// The tags of scripted: one clock, and a key for each tag; see scripted.

const (
	tagClock  = "cached:tagclock"
	tagPrefix = "cached:tag:"
	// tagLife is how long a tag is remembered after its last invalidation or new
	// use. One forgotten makes values bad, so it only costs a load.
	tagLife = 31 * 24 * time.Hour
)

var (
	// tickClock moves the clock on. It starts from the time of day, so that a clock
	// that was lost goes on from a higher number.
	tickClock = newScript(`local t = redis.call('TIME')
local old, new = tonumber(redis.call('GET', KEYS[1]) or '0'), t[1] * 1000000 + t[2]
if new <= old then new = old + 1 end
redis.call('SET', KEYS[1], string.format('%.0f', new))
return string.format('%.0f', new)`)

	// raiseTag notes an invalidation: number, ms to remember it. It returns 0 if the tag had no key.
	raiseTag = newScript(`
local old = redis.call('GET', KEYS[1])
if tonumber(old or '0') < tonumber(ARGV[1]) then redis.call('SET', KEYS[1], ARGV[1], 'PX', ARGV[2]) end
return old and 1 or 0`)
)

// clock reads the tags' clock, and starts it when there is none.
func (s scripted) clock(ctx context.Context) (uint64, error) {
	b, err := s.c.get(ctx, tagClock, false)
	if err == ErrNotFound {
		return s.tick(ctx)
	}
	if err != nil {
		return 0, err
	}
	return strconv.ParseUint(string(b), 10, 64)
}

func (s scripted) tick(ctx context.Context) (uint64, error) {
	m, err := tickClock.call(ctx, s.c, []string{tagClock}, nil, repeat)
	if err != nil {
		return 0, err
	}
	text, err := Value{m}.Text()
	if err != nil {
		return 0, err
	}
	return strconv.ParseUint(text, 10, 64)
}

func (s scripted) invalidateTags(ctx context.Context, tags []string) error {
	n, err := s.tick(ctx)
	if err != nil {
		return err
	}
	created, err := s.raise(ctx, tags, n)
	if err == nil {
		_, err = s.confirm(ctx, created, n)
	}
	return err
}

// confirm reports whether the clock is still n, the number with which the keys of tags were created. If
// not, a later invalidation may have been evicted in between, so confirm invalidates the tags again.
func (s scripted) confirm(ctx context.Context, tags []string, n uint64) (bool, error) {
	if len(tags) == 0 {
		return true, nil
	}
	latest, err := s.clock(ctx)
	if err != nil || latest == n {
		return err == nil, err
	}
	_, err = s.raise(ctx, tags, latest)
	return false, err
}

// raise invalidates the values that carry one of the tags and were loaded before the clock reached n.
// It returns the tags that had no key.
func (s scripted) raise(ctx context.Context, tags []string, n uint64) (created []string, err error) {
	qs := make([]*request, len(tags))
	for i, t := range tags {
		args := []string{strconv.FormatUint(n, 10), ms(tagLife)}
		qs[i] = raiseTag.request([]string{tagPrefix + t}, args, repeat)
	}
	rows, err := s.scripts(ctx, raiseTag, qs)
	for i, row := range rows {
		if existed, _ := row.Int(); existed == 0 {
			created = append(created, tags[i])
		}
	}
	return created, err
}

// plant gives tags that have no number the clock's, before a value that carries
// them is stored, and reports whether all are as old as stamp.
func (s scripted) plant(ctx context.Context, tags []string, stamp uint64) (current bool, err error) {
	if len(tags) == 0 {
		return true, nil
	}
	n, err := s.clock(ctx)
	if err != nil {
		return false, err
	}
	qs := make([]*request, len(tags))
	for i, t := range tags {
		args := []string{tagPrefix + t, strconv.FormatUint(n, 10), "NX", "GET", "PX", ms(tagLife)}
		qs[i] = &request{name: "SET", args: args, keys: 1, kind: repeat}
	}
	current = true
	var planted []string
	err = s.c.each(ctx, qs, func(i int, v Value) error {
		if v.IsNull() {
			planted = append(planted, tags[i])
		}
		old, err := tagNumber(v, n)
		current = current && old <= stamp
		return err
	})
	if err != nil {
		return false, err
	}
	confirmed, err := s.confirm(ctx, planted, n)
	return current && confirmed, err
}

// tagNumber is a tag's number, or planted when there was none.
func tagNumber(v Value, planted uint64) (uint64, error) {
	if v.IsNull() {
		return planted, nil
	}
	text, err := v.Text()
	if err != nil {
		return 0, err
	}
	return strconv.ParseUint(text, 10, 64)
}

// dropUntagged marks entries of which a tag was invalidated, or forgotten,
// since they were loaded.
func (s scripted) dropUntagged(ctx context.Context, entries []*entry) error {
	keys := tagKeys(entries)
	if len(keys) == 0 {
		return nil
	}
	numbers, err := s.c.mget(ctx, keys, s.c.bySlot, false)
	if err != nil {
		return err
	}
	dropInvalid(entries, numbers)
	return nil
}

// trackTags is dropUntagged with the server to tell of the tags' changes.
func (s scripted) trackTags(ctx context.Context, entries []*entry, keep time.Duration) error {
	numbers := map[string][]byte{}
	for _, k := range tagKeys(entries) {
		m, err := s.c.tracked(ctx, &request{name: "GET", args: []string{k}, keys: 1, kind: read}, keep)
		if err == ErrNotFound {
			continue
		}
		if err != nil {
			return err
		}
		if numbers[k], err = (Value{m}).Bytes(); err != nil {
			return err
		}
	}
	dropInvalid(entries, numbers)
	return nil
}

func tagKeys(entries []*entry) []string {
	var keys []string
	seen := map[string]bool{}
	for _, e := range entries {
		if e == nil {
			continue
		}
		for _, t := range e.tags {
			if k := tagPrefix + t; !seen[k] {
				seen[k] = true
				keys = append(keys, k)
			}
		}
	}
	return keys
}

func dropInvalid(entries []*entry, numbers map[string][]byte) {
	for _, e := range entries {
		if e == nil {
			continue
		}
		for _, t := range e.tags {
			n, err := strconv.ParseUint(string(numbers[tagPrefix+t]), 10, 64)
			if err != nil || n > e.stamp {
				e.bad = true // its id stays, for the script to know what was seen
			}
		}
	}
}
