// Package shop is Darkroom's rules: what a page is made of, from the cache or from
// the database, and what a change makes out of date. Start with profile.go. Reads go through
// client.Cache[T].GetOrLoad; changes are fenced by Cache.Update and written to the
// outbox in the same transaction, so that one whose process dies between commit and
// invalidation is repaired by any web server (change.go).
//
// Photos are shown as files of two sizes (images.go). Workers make them, from what photographers upload
// (uploads.go) or from the catalogue's scenes, by jobs in two queues (work.go).
//
// Without a cache all reads go to the database, and what changes make out of date stays in
// the outbox for the first web server that has one.
//
// It knows nothing of HTTP; package web asks it, and renders.
package shop

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"time"

	"github.com/cachedserver/cached/client"
	"github.com/cachedserver/cached/cmd/apptier/internal/database"
	"github.com/cachedserver/cached/cmd/apptier/internal/files"
	"github.com/cachedserver/cached/cmd/apptier/internal/latency"
)

// Errors that callers may test for.
var (
	ErrNotFound = client.ErrNotFound
	ErrNoCache  = errors.New("no cache configured")
	ErrSoldOut  = database.ErrSoldOut
)

// MaxStale is how old what a web server holds itself may be: the bound of what a
// page shows after a change was acknowledged.
const MaxStale = time.Second

// PerPage is how many items a page of a list shows. The methods that return a page add the first item of the
// next page, if there is one.
const PerPage = 24

// skip returns the number of items before a page. Pages count from 1.
func skip(page int) int { return (page - 1) * PerPage }

// readThrough is the part of *client.Cache that a Shop uses. With fields of the concrete type, Go would
// compile Cache again for each value type in every package that uses a Shop.
type readThrough[T any] interface {
	invalidator
	GetOrLoad(ctx context.Context, id string, load client.Loader[T]) (T, client.Meta, error)
	GetOrLoadMany(ctx context.Context, ids []string, load client.ManyLoader[T]) (map[string]T, error)
}

// Clients are a process's connections to the cache server. Both are nil if the site has no cache.
type Clients struct {
	Cache *client.Client // for values that can be evicted
	State *client.Client // for sessions, jobs, locks and counters, which must not be
}

// Shared reports whether all keys are in one database. The state then needs prefix rules that protect it from eviction.
func (c Clients) Shared() bool { return c.Cache == c.State }

// Shop is one web server's access to all there is.
type Shop struct {
	db     *database.DB
	client *client.Client // Clients.Cache
	state  *client.Client // Clients.State
	locks  *client.Locks
	space  string // the prefix of all keys
	files  files.Store
	log    *slog.Logger
	board  string // key of the leaderboard

	photos      readThrough[database.Photo]
	cards       readThrough[database.Card]
	profiles    *client.Cache[database.Profile]
	people      readThrough[database.User]
	portfolios  readThrough[[]database.Card]
	feed        readThrough[[]database.Card]
	searches    readThrough[[]database.Card]
	artists     readThrough[[]database.User]
	images      readThrough[[]byte]
	generations readThrough[int64]
	revoked     readThrough[bool]

	users      string // before the day in the keys that count users
	sent       string // before the user in the keys that count uploads
	workers    string // key that is there while a worker lives
	renditions *client.Queue[renditionJob]
	uploads    *client.Queue[uploadJob]
	aside      chan struct{} // has a token for each upload that is published without a worker
	drawing    chan struct{} // and one for each picture that is made while a visitor waits

	cached, loaded latency.Ring // reads that the cache answered, and others
	views          counts       // by photo
	seen           counts       // by user

	// JobDone is told of each attempt at a job; a worker counts them. nil: nobody is.
	JobDone func(queue string, took time.Duration, err error)
}

// directLoads is how many loads a Cache makes at a time when the cache is down.
const directLoads = 8

// New makes a Shop whose keys begin with space, so that several share a cache. Run
// keeps it in repair. keys may be nil (Sealed).
func New(db *database.DB, clients Clients, f files.Store, log *slog.Logger, space string, keys *client.KeyRing) *Shop {
	c := clients.Cache
	s := &Shop{
		db: db, client: c, state: clients.State, space: space, files: f, log: log, aside: make(chan struct{}, 1), drawing: make(chan struct{}, 2),
		board: space + board, users: space + "users:", sent: space + "sent:", workers: space + "workers",
	}
	if c == nil {
		return s
	}
	p := client.Policy{
		TTL: 10 * time.Minute, Jitter: 0.1, StaleFor: time.Minute, StaleIfError: time.Hour,
		RefreshAhead: 1, NegativeTTL: 10 * time.Second, LoadTimeout: 5 * time.Second, HoldTTL: 3 * time.Second,
		OnDown: client.LoadDirect(directLoads),
	}
	near := p
	near.Near = true
	pictures := p
	pictures.TTL, pictures.OnDown = 24*time.Hour, client.LoadDirect(2) // they cost processor time
	pictures.LoadTimeout = 15 * time.Second
	s.photos = client.NewCache(c, space+"photo", Sealed(client.JSON[database.Photo](), keys), near)
	s.cards = client.NewCache(c, space+"card", Sealed(client.JSON[database.Card](), keys), near)
	s.profiles = client.NewCache(c, space+"profile", Sealed(client.JSON[database.Profile](), keys), p)
	s.people = client.NewCache(c, space+"person", Sealed(client.JSON[database.User](), keys), p)
	list := Sealed(client.Compressed(client.JSON[[]database.Card](), 512), keys)
	s.portfolios = client.NewCache(c, space+"portfolio", list, p)
	s.feed = client.NewCache(c, space+"feed", list, p)
	s.searches = client.NewCache(c, space+"search", list, p)
	s.artists = client.NewCache(c, space+"artists", Sealed(client.JSON[[]database.User](), keys), p)
	s.images = client.NewCache(c, space+"image", client.Raw(), pictures)
	s.generations = client.NewCache(c, space+"generation", client.JSON[int64](), p)
	s.revoked = client.NewCache(c, space+"revoked", client.JSON[bool](), p)

	s.renditions = client.NewQueue(s.state, renditionQueue(space), client.JSON[renditionJob](), renditionJobs)
	s.uploads = client.NewQueue(s.state, UploadQueue(space), client.JSON[uploadJob](), uploadJobs)
	s.locks = client.NewLocks(s.state, space+"locks", client.LockPolicy{TTL: lockTTL})
	return s
}

// Figures are how long reads took, by who answered.
type Figures struct{ Cached, Loaded latency.Figures }

// Figures returns them.
func (s *Shop) Figures() Figures { return Figures{s.cached.Figures(), s.loaded.Figures()} }

type bypassKey struct{}

// Bypass marks reads that go to the database without the cache, to compare.
func Bypass(ctx context.Context) context.Context { return context.WithValue(ctx, bypassKey{}, true) }

func (s *Shop) bypasses(ctx context.Context) bool {
	return s.client == nil || ctx.Value(bypassKey{}) != nil
}

// source brings a value from the database, with the tags to drop it by.
type source[T any] func(context.Context) (T, []string, error)

// read returns a value from the cache or from its source.
func read[T any](ctx context.Context, s *Shop, k readThrough[T], id string, from source[T]) (T, error) {
	load := func(ctx context.Context) (client.Loaded[T], error) {
		v, tags, err := from(ctx)
		if errors.Is(err, database.ErrPartial) {
			err = partial[T]{err, v}
		}
		return client.Loaded[T]{Value: v, Tags: tags}, none(err)
	}
	began := time.Now()
	if s.bypasses(ctx) {
		got, err := load(ctx)
		s.loaded.Add(time.Since(began))
		return orPartial(got.Value, err)
	}
	v, meta, err := k.GetOrLoad(ctx, id, load)
	ring := &s.cached
	if meta.Source == client.FromLoad || meta.Source == client.FromDirect {
		ring = &s.loaded
	}
	ring.Add(time.Since(began))
	return orPartial(v, err)
}

// partial is a list that lacks the photos of an unavailable shard. The loader returns it as an error, so that
// the cache does not store it, and serves an expired but complete list if it has one (Policy.StaleIfError).
type partial[T any] struct {
	error
	value T
}

// orPartial falls back to an incomplete list.
func orPartial[T any](v T, err error) (T, error) {
	if p, ok := errors.AsType[partial[T]](err); ok {
		return p.value, nil
	}
	return v, err
}

// A cached value has a tag for each fact that it depends on, and a write invalidates the tags of the facts that it
// changes. A list also depends on the rows that it does not contain yet, so it has a tag for its membership.
const (
	feedTag   = "feed"   // which photos exist
	searchTag = "search" // which photos match a search
)

// userTag stands for a user's name, city and biography.
func userTag(id int64) string { return "user:" + strconv.FormatInt(id, 10) }

// portfolioTag stands for the list of an artist's photos.
func portfolioTag(artist int64) string { return "portfolio:" + strconv.FormatInt(artist, 10) }

// salesTag stands for the number of licences that an artist has sold.
func salesTag(artist int64) string { return "sales:" + strconv.FormatInt(artist, 10) }

// tagged are the tags of a list: its own, and one for each artist in it.
func tagged(own string, cards []database.Card) []string {
	tags := []string{own}
	seen := map[int64]bool{}
	for _, c := range cards {
		if !seen[c.Artist] {
			seen[c.Artist] = true
			tags = append(tags, userTag(c.Artist))
		}
	}
	return tags
}

// Photo returns a photo.
func (s *Shop) Photo(ctx context.Context, id int64) (database.Photo, error) {
	return read(ctx, s, s.photos, strconv.FormatInt(id, 10), func(ctx context.Context) (database.Photo, []string, error) {
		p, err := s.db.Photo(ctx, id)
		return p, []string{userTag(p.Artist)}, err
	})
}

// Profile returns a user's page. While a shard is down, a page that is not cached lacks the photos of that shard.
func (s *Shop) Profile(ctx context.Context, handle string) (database.Profile, error) {
	if !s.bypasses(ctx) {
		if p, err := s.readProfile(ctx, handle); !errors.Is(err, database.ErrPartial) {
			return p, err
		}
	}

	p, err := s.db.Profile(ctx, handle, PerPage+1)
	if errors.Is(err, database.ErrPartial) {
		return p, nil
	}
	return p, none(err)
}

// Portfolio returns a page of an artist's photos.
func (s *Shop) Portfolio(ctx context.Context, artist int64, page int) ([]database.Card, error) {
	return read(ctx, s, s.portfolios, fmt.Sprint(artist, ":", page), func(ctx context.Context) ([]database.Card, []string, error) {
		cards, err := s.db.PhotosBy(ctx, artist, skip(page), PerPage+1)
		return cards, tagged(portfolioTag(artist), cards), err
	})
}

// User returns a user by handle.
func (s *Shop) User(ctx context.Context, handle string) (database.User, error) {
	return read(ctx, s, s.people, handle, func(ctx context.Context) (database.User, []string, error) {
		a, err := s.db.Account(ctx, handle)
		return a.User, []string{userTag(a.ID)}, err
	})
}

// Feed returns a page of the newest photos, from 1.
func (s *Shop) Feed(ctx context.Context, page int) ([]database.Card, error) {
	return read(ctx, s, s.feed, strconv.Itoa(page), func(ctx context.Context) ([]database.Card, []string, error) {
		cards, err := s.db.Latest(ctx, skip(page), PerPage+1)
		return cards, tagged(feedTag, cards), err
	})
}

// Search returns a page of the photos that fit all words of text.
func (s *Shop) Search(ctx context.Context, text string, page int) ([]database.Card, error) {
	text = Normal(text)
	return read(ctx, s, s.searches, strconv.Itoa(page)+":"+text, func(ctx context.Context) ([]database.Card, []string, error) {
		cards, err := s.db.Search(ctx, text, skip(page), PerPage+1)
		return cards, tagged(searchTag, cards), err
	})
}

// longest is how many letters of a search are looked at.
const longest = 80

// Normal makes searches that mean the same the same.
func Normal(text string) string {
	text = strings.Join(strings.Fields(strings.ToLower(text)), " ")
	if r := []rune(text); len(r) > longest {
		text = string(r[:longest])
	}
	return text
}

// Artists returns who has the most photos.
func (s *Shop) Artists(ctx context.Context) ([]database.User, error) {
	return read(ctx, s, s.artists, "most", func(ctx context.Context) ([]database.User, []string, error) {
		users, err := s.db.Artists(ctx, 8)
		tags := []string{feedTag}
		for _, u := range users {
			tags = append(tags, userTag(u.ID))
		}
		return users, tags, err
	})
}

// Generation returns the generation of a user's valid signed tokens. See session.Signer.
func (s *Shop) Generation(ctx context.Context, user int64) (int64, error) {
	return read(ctx, s, s.generations, strconv.FormatInt(user, 10), func(ctx context.Context) (int64, []string, error) {
		g, err := s.db.Generation(ctx, user)
		return g, nil, err
	})
}

// Revoked reports whether Revoke was called for a signed token.
func (s *Shop) Revoked(ctx context.Context, id string) (bool, error) {
	return read(ctx, s, s.revoked, id, func(ctx context.Context) (bool, []string, error) {
		revoked, err := s.db.Revoked(ctx, id)
		return revoked, nil, err
	})
}

// Account returns a user by handle, from the database.
func (s *Shop) Account(ctx context.Context, handle string) (database.Account, error) {
	a, err := s.db.Account(ctx, handle)
	if errors.Is(err, database.ErrNone) {
		err = ErrNotFound
	}
	return a, err
}

// Orders returns a page of a user's purchases. It is not cached, because only that user reads it.
func (s *Shop) Orders(ctx context.Context, user int64, page int) ([]database.Order, error) {
	return s.db.Orders(ctx, user, skip(page), PerPage+1)
}
