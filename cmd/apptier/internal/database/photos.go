package database

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"
)

// The queries that read photos. Those that span shards may return rows together with ErrPartial.

// The join finds an artist only in the main database. For a card from a shard, fillArtists looks the artist up.
const (
	cardColumns = `p.id, p.artist, coalesce(u.handle, ''), coalesce(u.name, ''), p.title, p.place, p.width, p.height, p.price`
	fromCards   = ` FROM p LEFT JOIN users u ON u.id = p.artist `
)

func (c *Card) fields() []any {
	return []any{&c.ID, &c.Artist, &c.Handle, &c.Name, &c.Title, &c.Place, &c.Width, &c.Height, &c.Price}
}

func fillArtists[T any](ctx context.Context, d *DB, list []T, card func(*T) *Card) error {
	var missing []int64
	for i := range list {
		if c := card(&list[i]); c.Handle == "" {
			missing = append(missing, c.Artist)
		}
	}
	users, err := d.users(ctx, missing)
	for i := range list {
		if c := card(&list[i]); c.Handle == "" {
			c.Handle, c.Name = users[c.Artist].Handle, users[c.Artist].Name
		}
	}
	return err
}

// Photo returns a photo, or ErrNone.
func (d *DB) Photo(ctx context.Context, id int64) (Photo, error) {
	var created int64
	var tags string
	list, err := gather(ctx, d, []int64{id}, func(p *Photo) []any {
		return append(p.fields(), &p.Hue, &p.Story, &p.Camera, &p.Scene, &p.Seed, &p.Licences, &p.Sold, &created, &tags)
	}, `SELECT `+cardColumns+`, coalesce(u.hue, 0), p.story, p.camera, p.scene, p.seed, p.licences, p.sold, p.created,
		coalesce((SELECT string_agg(tag, ' ' ORDER BY tag) FROM tags WHERE photo = p.id), '')`+fromCards+`WHERE p.id = ?`, id)
	if len(list) == 0 {
		return Photo{}, cmp.Or(err, ErrNone)
	}
	p := list[0]
	if p.Created, p.Tags = millis(created), words(tags); p.Handle != "" {
		return p, nil
	}
	users, err := d.users(ctx, []int64{p.Artist})
	p.Handle, p.Name, p.Hue = users[p.Artist].Handle, users[p.Artist].Name, users[p.Artist].Hue
	return p, err
}

// rankedCard is a card and its sort key.
type rankedCard struct {
	Card
	rank int64
}

func (c *rankedCard) fields() []any { return append(c.Card.fields(), &c.rank) }

func highestFirst(a, b rankedCard) int {
	return cmp.Or(cmp.Compare(b.rank, a.rank), cmp.Compare(b.ID, a.ID))
}

// cards returns a page of cards with the newest first. Any one shard may hold all rows up to the page's end.
func (d *DB) cards(ctx context.Context, photos []int64, skip, count int, where string, args ...any) (cards []Card, err error) {
	rows, err := gather(ctx, d, photos, (*rankedCard).fields, `SELECT `+cardColumns+`, p.created`+fromCards+`WHERE `+where+`
		ORDER BY p.created DESC, p.id DESC LIMIT ?`, append(args, skip+count)...)
	for _, r := range page(rows, skip, count, highestFirst) {
		cards = append(cards, r.Card)
	}
	return cards, cmp.Or(fillArtists(ctx, d, cards, func(c *Card) *Card { return c }), err)
}

// PhotoCards returns the cards of the photos that exist, by ID.
func (d *DB) PhotoCards(ctx context.Context, ids []int64) (map[int64]Card, error) {
	cards, err := d.cards(ctx, ids, 0, len(ids), `p.id IN `+sqlList(ids))
	m := make(map[int64]Card, len(cards))
	for _, c := range cards {
		m[c.ID] = c
	}
	return m, err
}

// Latest returns a page of the newest photos.
func (d *DB) Latest(ctx context.Context, skip, count int) ([]Card, error) {
	return d.cards(ctx, nil, skip, count, "true")
}

// PhotosBy returns a page of an artist's photos.
func (d *DB) PhotosBy(ctx context.Context, artist int64, skip, count int) ([]Card, error) {
	return d.cards(ctx, nil, skip, count, "p.artist = ?", artist)
}

// Search returns a page of the photos that have each word in their title, place, tags or artist's name. The newest
// come first. If the order depended on sales, every purchase would have to invalidate all cached searches.
func (d *DB) Search(ctx context.Context, text string, skip, count int) ([]Card, error) {
	var where []string
	var args []any
	for w := range strings.FieldsSeq(strings.ToLower(text)) {
		like := "%" + strings.NewReplacer("%", `\%`, "_", `\_`, `\`, `\\`).Replace(w) + "%"
		rows, err := d.query(ctx, `SELECT id FROM users WHERE `+lower("name", w)+` LIKE ? ESCAPE '\'`, like)
		artists, err := collect(rows, err, oneNumber)
		if err != nil {
			return nil, none(err, "search")
		}
		where = append(where, `(`+lower("p.title", w)+` LIKE ? ESCAPE '\' OR `+lower("p.place", w)+` LIKE ? ESCAPE '\'
			OR p.artist IN `+sqlList(artists)+` OR p.id IN (SELECT photo FROM tags WHERE tag = ?))`)
		args = append(args, like, like, w)
	}
	if len(where) == 0 {
		return nil, nil
	}
	return d.cards(ctx, nil, skip, count, strings.Join(where, " AND "), args...)
}

// lower returns SQL that converts a column to lower case, for the letters in word. The SQL function alone converts
// only ASCII in SQLite, and in PostgreSQL with the C locale.
func lower(column, word string) string {
	for _, letters := range unicode.CaseRanges {
		for r := max(rune(letters.Lo), unicode.MaxASCII); r <= rune(letters.Hi); r++ {
			if small := unicode.ToLower(r); small != r && strings.ContainsRune(word, small) {
				column = fmt.Sprintf("replace(%s, '%c', '%c')", column, r, small)
			}
		}
	}
	return "lower(" + column + ")"
}

// Profile returns a user with the count newest photos, or ErrNone.
func (d *DB) Profile(ctx context.Context, handle string, count int) (p Profile, err error) {
	if err := d.row(ctx, selectUsers+`WHERE handle = ?`, handle).Scan(p.User.fields()...); err != nil {
		return p, none(err, "profile")
	}
	type row struct {
		rankedCard
		position, photos, sold int // within one shard
	}
	rows, err := gather(ctx, d, nil, func(r *row) []any { return append(r.fields(), &r.position, &r.photos, &r.sold) },
		`SELECT `+cardColumns+`, p.created, row_number() OVER (ORDER BY p.created DESC, p.id DESC) AS n, count(*) OVER (), sum(p.sold) OVER ()`+
			fromCards+`WHERE p.artist = ? ORDER BY n LIMIT ?`, p.ID, count)
	for _, r := range rows {
		if r.position == 1 {
			p.Photos, p.Sold = p.Photos+r.photos, p.Sold+r.sold
		}
	}
	for _, r := range page(rows, 0, count, func(a, b row) int { return highestFirst(a.rankedCard, b.rankedCard) }) {
		r.Handle, r.Name = p.Handle, p.Name
		p.Cards = append(p.Cards, r.Card)
	}
	return p, err
}

// Artists returns the users with the most photos.
func (d *DB) Artists(ctx context.Context, count int) (artists []User, _ error) {
	rows, err := gather(ctx, d, nil, twoNumbers, `SELECT artist, count(*) FROM p GROUP BY artist`)
	photos := map[int64]int64{}
	for _, r := range rows {
		photos[r[0]] += r[1]
	}
	top := page(slices.Collect(maps.Keys(photos)), 0, count, func(a, b int64) int { return cmp.Or(cmp.Compare(photos[b], photos[a]), cmp.Compare(a, b)) })
	users, usersErr := d.users(ctx, top)
	for _, id := range top {
		artists = append(artists, users[id])
	}
	return artists, cmp.Or(usersErr, err)
}

// Orders returns a page of a user's purchases, the newest first.
func (d *DB) Orders(ctx context.Context, buyer int64, skip, count int) ([]Order, error) {
	orders, err := gather(ctx, d, nil, func(o *Order) []any { return append(o.Card.fields(), &o.ID, &o.Price, (*timestamp)(&o.When)) },
		`SELECT `+cardColumns+`, o.id, o.price, o.created`+fromCards+`JOIN orders o ON o.photo = p.id
		WHERE o.buyer = ? ORDER BY o.created DESC, o.id DESC LIMIT ?`, buyer, skip+count)
	orders = page(orders, skip, count, func(a, b Order) int { // two shards can use the same order ID
		return cmp.Or(b.When.Compare(a.When), cmp.Compare(b.ID, a.ID), cmp.Compare(b.Card.ID, a.Card.ID))
	})
	return orders, cmp.Or(fillArtists(ctx, d, orders, func(o *Order) *Card { return &o.Card }), err)
}

// BestSellers returns the number of licences sold for the best-selling photos.
func (d *DB) BestSellers(ctx context.Context, count int) (map[int64]int64, error) {
	rows, err := gather(ctx, d, nil, twoNumbers, `SELECT sold, id FROM p WHERE sold > 0 ORDER BY sold DESC, id DESC LIMIT ?`, count)
	sold := map[int64]int64{}
	for _, r := range page(rows, 0, count, func(a, b [2]int64) int { return slices.Compare(b[:], a[:]) }) {
		sold[r[1]] = r[0]
	}
	return sold, err
}
