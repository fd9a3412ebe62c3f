// Package session keeps who is signed in, in the cache and nowhere else, so that
// any web server serves any user. A browser holds a random token, the cache its
// SHA-256: who reads the cache cannot become a user.
//
// A session ends when it was not used for TTL, when it is ended, and when its
// user's generation moves on (log out everywhere), which is the database's to say.
// Each sign-in makes a new token and drops the old one.
//
// As long as a site has no cache, a token is the session itself, signed (signed.go). It
// holds on when the cache is there.
package session

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/cachedserver/cached/client"
)

// ErrNone: the token is of no session.
var ErrNone = errors.New("session not found")

// Session is one browser's.
type Session struct {
	User       int64
	Handle     string
	Hue        int
	Generation int64
	Slid       int64 // unix seconds, when its end was last moved on
}

// Store keeps the sessions.
type Store struct {
	Client     *client.Client // nil: there is no cache yet
	Key        []byte         // signs sessions as long as there is no cache
	TTL        time.Duration
	Generation func(ctx context.Context, user int64) (int64, error)
	Codec      client.Codec[Session] // nil: JSON

	failing atomic.Int64 // unix ns of the first failure since the cache answered; 0: it did
}

// patience is how long a call waits for a cache that has begun to fail: as long as
// a failover takes. One that is down for longer is not waited for.
const (
	patience = 4 * time.Second
	pause    = 50 * time.Millisecond
)

// probeTimeout limits an attempt after the patience has run out, so that a hung cache delays pages only briefly.
const probeTimeout = 500 * time.Millisecond

func key(token string) string {
	sum := sha256.Sum256([]byte(token))
	return "session:" + hex.EncodeToString(sum[:])
}

// Begin makes a session and returns its token; old, if any, ends.
func (s *Store) Begin(ctx context.Context, v Session, old string) (token string, err error) {
	v.Slid = time.Now().Unix()
	if s.Client == nil {
		return s.sign(v)
	}
	raw := make([]byte, 32)
	rand.Read(raw) //nolint:errcheck // it never fails
	token = base64.RawURLEncoding.EncodeToString(raw)
	if err := s.store(ctx, token, v); err != nil {
		return "", fmt.Errorf("cannot create the session: %w", err)
	}
	if old != "" {
		if err := s.End(ctx, old); err != nil {
			return "", err
		}
	}
	return token, nil
}

// store writes a session. The same written twice is the same.
func (s *Store) store(ctx context.Context, token string, v Session, options ...client.SetOption) error {
	b, err := s.codec().Append(nil, key(token), v)
	if err != nil {
		return err
	}
	return s.patiently(ctx, func(ctx context.Context) error {
		return s.Client.Set(client.Idempotent(ctx), key(token), b, s.TTL, options...)
	})
}

// Lookup returns the session of a token, or ErrNone, and moves its end on; other
// errors say that it is not known.
func (s *Store) Lookup(ctx context.Context, token string) (v Session, err error) {
	kept := !strings.HasPrefix(token, signedPrefix)
	if kept {
		v, err = s.load(ctx, token)
	} else {
		v, err = s.signed(token)
	}
	if err != nil {
		return v, err
	}
	generation, err := s.Generation(ctx, v.User)
	if err != nil {
		return v, fmt.Errorf("cannot look up the session: %w", err)
	}
	if v.Generation != generation {
		return v, ErrNone
	}
	if kept {
		s.slide(ctx, token, v)
	}
	return v, nil
}

func (s *Store) load(ctx context.Context, token string) (v Session, err error) {
	if s.Client == nil {
		return v, ErrNone
	}
	var b []byte
	err = s.patiently(ctx, func(ctx context.Context) (err error) {
		b, err = s.Client.Get(ctx, key(token))
		return err
	})
	if errors.Is(err, client.ErrNotFound) {
		return v, ErrNone
	}
	if err != nil {
		return v, fmt.Errorf("cannot look up the session: %w", err)
	}
	if err := s.codec().Decode(key(token), b, &v); err != nil {
		return v, ErrNone
	}
	return v, nil
}

func (s *Store) codec() client.Codec[Session] {
	if s.Codec == nil {
		return client.JSON[Session]()
	}
	return s.Codec
}

// slide moves a session's end on, when a twentieth of its time is over: not every
// page is a write. XX does not bring back one that was ended meanwhile.
func (s *Store) slide(ctx context.Context, token string, v Session) {
	now := time.Now()
	if now.Sub(time.Unix(v.Slid, 0)) < s.TTL/20 {
		return
	}
	v.Slid = now.Unix()
	_ = s.store(ctx, token, v, client.XX()) // else the next page does it
}

// End ends the session of a token.
func (s *Store) End(ctx context.Context, token string) error {
	if s.Client == nil || strings.HasPrefix(token, signedPrefix) {
		return nil
	}
	err := s.patiently(ctx, func(ctx context.Context) error {
		_, err := s.Client.Del(client.Idempotent(ctx), key(token))
		return err
	})
	if err != nil {
		return fmt.Errorf("cannot delete the session: %w", err)
	}
	return nil
}

// patiently runs what may be run again, until the cache answers.
func (s *Store) patiently(ctx context.Context, run func(context.Context) error) error {
	for {
		err := s.attempt(ctx, run)
		if ctx.Err() != nil { // a visitor who has left says nothing about the cache
			return err
		}
		if !client.IsDown(err) && !errors.Is(err, client.ErrAmbiguous) && !errors.Is(err, context.DeadlineExceeded) {
			if s.failing.Load() != 0 {
				s.failing.Store(0)
			}
			return err
		}
		now := time.Now().UnixNano()
		s.failing.CompareAndSwap(0, now)
		if since := s.failing.Load(); since != 0 && now-since > int64(patience) {
			return err
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(pause):
		}
	}
}

// attempt calls run once. While the cache is failing, run gets the rest of the patience, or at least probeTimeout.
func (s *Store) attempt(ctx context.Context, run func(context.Context) error) error {
	since := s.failing.Load()
	if since == 0 {
		return run(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, max(probeTimeout, patience-time.Since(time.Unix(0, since))))
	defer cancel()
	return run(ctx)
}
