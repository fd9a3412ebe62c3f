package client_test

import (
	"context"
	"database/sql"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cachedserver/cached/client"
)

// profileTable is the database of client/README.md.
type profileTable struct {
	row     Profile
	queries int
}

func (d *profileTable) Profile(_ context.Context, id string) (Profile, error) {
	d.queries++
	if id != "1" {
		return Profile{}, sql.ErrNoRows
	}
	return d.row, nil
}

func (d *profileTable) SetCity(_ context.Context, _, city string) error {
	d.row.City = city
	return nil
}

// dialAsShown is compiled only: there are no such hosts.
func dialAsShown(ctx context.Context) error {
	c, err := client.Dial(ctx, "redis://user:password@host1:6379,host2:6379/1",
		client.WithTimeouts(time.Second, 500*time.Millisecond),
		client.WithNearCache(64<<20, 10*time.Second))
	defer c.Close()
	return err
}

// TestThePageForUsersOfGoRedisIsTrue: its code is this file's, word for word, and runs
// against each kind of server.
func TestThePageForUsersOfGoRedisIsTrue(t *testing.T) {
	_ = dialAsShown
	page, err := os.ReadFile("README.md")
	must(t, err)
	source, err := os.ReadFile("fromgoredis_test.go")
	must(t, err)
	blocks := strings.Split(string(page), "```go\n")[1:]
	shown := 0
	for _, b := range blocks {
		b, _, _ = strings.Cut(b, "```")
		if strings.HasPrefix(b, "// before") {
			continue
		}
		shown++
		rest := lines(string(source))
		for _, line := range lines(b) {
			if strings.HasPrefix(line, "//") {
				continue
			}
			i := slices.Index(rest, line)
			if i < 0 {
				t.Errorf("the page shows %q, which is not run here, or not in this order", line)
				continue
			}
			rest = rest[i+1:]
		}
	}
	equal(t, "blocks of code", shown, 2)
	worlds(t, func(t *testing.T, w world) {
		ctx := timeout(t)
		c := w.dial(t)
		moved(ctx, t, c)
		cachedAsShown(ctx, t, w.dial(t, client.WithNearCache(64<<20, 10*time.Second)))
	})
}

// lines are a text's, without indentation and empty ones.
func lines(text string) (list []string) {
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line != "" {
			list = append(list, line)
		}
	}
	return list
}

// cachedAsShown is the code of the page that replaces a cache-aside function.
func cachedAsShown(ctx context.Context, t *testing.T, c *client.Client) {
	db, id := &profileTable{row: Profile{Name: "Ingrid", City: "Bergen"}}, "1"
	profiles := client.NewCache(c, "profile", client.JSON[Profile](), client.Policy{
		TTL: 5 * time.Minute, Jitter: 0.1, Near: true,
		StaleFor: time.Minute, StaleIfError: time.Hour, NegativeTTL: 10 * time.Second,
		OnDown: client.LoadDirect(32),
	})
	get := func() (Profile, error) {
		p, meta, err := profiles.GetOrLoad(ctx, id, func(ctx context.Context) (client.Loaded[Profile], error) {
			p, err := db.Profile(ctx, id)
			if errors.Is(err, sql.ErrNoRows) {
				return client.Loaded[Profile]{}, client.ErrNotFound
			}
			return client.Loaded[Profile]{Value: p, Tags: []string{"city:" + p.City}}, err
		})
		_ = meta
		return p, err
	}
	// The first value under a new tag may be loaded twice where scripts stand in.
	for range 3 {
		p, err := get()
		must(t, err)
		equal(t, "city", p.City, "Bergen")
	}
	if db.queries > 2 {
		t.Errorf("three reads are %d queries", db.queries)
	}
	var err error
	err = profiles.Update(ctx, id, func(ctx context.Context) error { return db.SetCity(ctx, id, "Oslo") })
	must(t, err)
	p, err := get()
	must(t, err)
	equal(t, "after Update", p.City, "Oslo")
	before := db.queries
	err = profiles.InvalidateTags(ctx, "city:Oslo")
	must(t, err)
	_, err = get()
	must(t, err)
	equal(t, "queries after the tag's invalidation", db.queries-before, 1)
	id = "none"
	before = db.queries
	for range 2 {
		_, err = get()
		equal(t, "a row that is not there", errors.Is(err, client.ErrNotFound), true)
	}
	equal(t, "queries for what is not there", db.queries-before, 1)
}

// moved is the table of the page: what stands in for each call of go-redis.
func moved(ctx context.Context, t *testing.T, c *client.Client) {
	t.Helper()
	k := "{from}"
	_, err := c.Get(ctx, k+"none")
	equal(t, "redis.Nil", err, client.ErrNotFound)
	must(t, c.Set(ctx, k, []byte("v"), time.Minute))
	equal(t, "SetNX", c.Set(ctx, k, []byte("w"), 0, client.NX()), client.ErrNotStored)
	must(t, c.Set(ctx, k, []byte("w"), 0, client.XX(), client.KeepTTL()))
	must(t, c.Set(ctx, k, []byte("y"), 0, client.IfEqual([]byte("w"))))
	must(t, c.MSet(ctx, map[string][]byte{"from:a": []byte("1"), "from:b": []byte("2")}, 0))
	got, err := c.MGet(ctx, "from:a", "from:b")
	must(t, err)
	equal(t, "MGet over slots", string(got["from:a"])+string(got["from:b"]), "12")
	member, key := "m", k+"zset"
	n, err := c.Do(ctx, "ZADD", key, 1.5, member)
	must(t, err)
	added, err := n.Int()
	must(t, err)
	equal(t, "ZADD", added, 1)
	p := c.Pipeline()
	p.Do("INCR", k+"n")
	p.Do("INCR", k+"n")
	results, err := p.Exec(ctx)
	must(t, err)
	equal(t, "results", len(results), 2)
	must(t, c.Tx(ctx, []string{k}, func(tx *client.Tx) error {
		tx.Queue("SET", k, "x")
		return nil
	}))
	keys := map[string]bool{}
	for key, err := range c.Scan(ctx, "from:*") {
		must(t, err)
		keys[key] = true
	}
	equal(t, "scanned", len(keys), 2)
	v, err := c.Script("return redis.call('GET', KEYS[1])").Run(ctx, []string{k})
	must(t, err)
	text, err := v.Text()
	must(t, err)
	equal(t, "Script", text, "x")
}
