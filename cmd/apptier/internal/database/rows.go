package database

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
	"time"
)

// User is a photographer, a buyer, or both.
type User struct {
	ID     int64
	Handle string
	Name   string
	City   string
	Bio    string
	Hue    int // of the avatar, in degrees
	Joined time.Time
}

// Card is what a grid shows of a photo.
type Card struct {
	ID            int64
	Artist        int64
	Handle, Name  string // the artist's
	Title, Place  string
	Width, Height int
	Price         int64 // cents
}

// Photo is all of a photo.
type Photo struct {
	Card
	Hue      int // of the artist
	Story    string
	Camera   string
	Scene    string
	Seed     int64
	Licences int64
	Sold     int64
	Created  time.Time
	Tags     []string
}

// Left is how many licences there are still.
func (p Photo) Left() int64 { return p.Licences - p.Sold }

// Profile is a user's page.
type Profile struct {
	User
	Photos int
	Sold   int
	Cards  []Card // the newest
}

// Order is a licence that was bought.
type Order struct {
	ID    int64
	Card  Card
	Price int64
	When  time.Time
}

const cardColumns = `p.id, p.artist, u.handle, u.name, p.title, p.place, p.width, p.height, p.price`

func (c *Card) fields() []any {
	return []any{&c.ID, &c.Artist, &c.Handle, &c.Name, &c.Title, &c.Place, &c.Width, &c.Height, &c.Price}
}

// Photo returns a photo, or ErrNone.
func (d *DB) Photo(ctx context.Context, id int64) (p Photo, err error) {
	var created int64
	var tags string
	err = d.row(ctx, `SELECT `+cardColumns+`, u.hue, p.story, p.camera, p.scene, p.seed,
		p.licences, p.sold, p.created, coalesce((SELECT string_agg(tag, ' ' ORDER BY tag) FROM tags WHERE photo = p.id), '')
		FROM photos p JOIN users u ON u.id = p.artist WHERE p.id = ?`, id).Scan(append(p.fields(),
		&p.Hue, &p.Story, &p.Camera, &p.Scene, &p.Seed, &p.Licences, &p.Sold, &created, &tags)...)
	p.Created, p.Tags = millis(created), words(tags)
	return p, none(err, "photo")
}

// PhotoCards returns those of the photos that there are, by id.
func (d *DB) PhotoCards(ctx context.Context, ids []int64) (map[int64]Card, error) {
	marks := strings.TrimSuffix(strings.Repeat("?,", len(ids)), ",")
	args := make([]any, len(ids))
	for i, id := range ids {
		args[i] = id
	}
	cards, err := d.cards(ctx, `SELECT `+cardColumns+` FROM photos p JOIN users u ON u.id = p.artist WHERE p.id IN (`+marks+`)`, args...)
	m := make(map[int64]Card, len(cards))
	for _, c := range cards {
		m[c.ID] = c
	}
	return m, err
}

// Latest returns the newest photos, count of them after the first skip.
func (d *DB) Latest(ctx context.Context, skip, count int) ([]Card, error) {
	return d.cards(ctx, `SELECT `+cardColumns+` FROM photos p JOIN users u ON u.id = p.artist
		ORDER BY p.created DESC, p.id DESC LIMIT ? OFFSET ?`, count, skip)
}

// Search returns photos that have each word in title, place, tags or the artist's name.
func (d *DB) Search(ctx context.Context, text string, skip, count int) ([]Card, error) {
	var where []string
	var args []any
	for _, w := range strings.Fields(text) {
		w = strings.ToLower(w)
		like := "%" + strings.NewReplacer("%", `\%`, "_", `\_`, `\`, `\\`).Replace(w) + "%"
		where = append(where, `(lower(p.title) LIKE ? ESCAPE '\' OR lower(p.place) LIKE ? ESCAPE '\' OR lower(u.name) LIKE ? ESCAPE '\'
			OR p.id IN (SELECT photo FROM tags WHERE tag = ?))`)
		args = append(args, like, like, like, w)
	}
	if len(where) == 0 {
		return nil, nil
	}
	return d.cards(ctx, `SELECT `+cardColumns+` FROM photos p JOIN users u ON u.id = p.artist WHERE `+
		strings.Join(where, " AND ")+` ORDER BY p.sold DESC, p.id DESC LIMIT ? OFFSET ?`, append(args, count, skip)...)
}

func (d *DB) cards(ctx context.Context, q string, args ...any) (cards []Card, err error) {
	rows, err := d.query(ctx, q, args...)
	if err != nil {
		return nil, fmt.Errorf("database: cannot read photo cards: %w", err)
	}
	defer rows.Close()
	for rows.Next() {
		var c Card
		if err := rows.Scan(c.fields()...); err != nil {
			return nil, fmt.Errorf("database: cannot read photo cards: %w", err)
		}
		cards = append(cards, c)
	}
	return cards, rows.Err()
}

// profileCards is how many photos a profile shows.
const profileCards = 18

// Profile returns the page of a user by handle, or ErrNone. It takes two statements.
func (d *DB) Profile(ctx context.Context, handle string) (p Profile, err error) {
	var joined int64
	err = d.row(ctx, `SELECT u.id, u.handle, u.name, u.city, u.bio, u.hue, u.joined,
		(SELECT count(*) FROM photos WHERE artist = u.id), (SELECT coalesce(sum(sold), 0) FROM photos WHERE artist = u.id)
		FROM users u WHERE u.handle = ?`, handle).Scan(&p.ID, &p.Handle, &p.Name, &p.City, &p.Bio, &p.Hue, &joined, &p.Photos, &p.Sold)
	if err != nil {
		return p, none(err, "profile")
	}
	p.Joined = millis(joined)
	p.Cards, err = d.cards(ctx, `SELECT `+cardColumns+` FROM photos p JOIN users u ON u.id = p.artist
		WHERE p.artist = ? ORDER BY p.created DESC, p.id DESC LIMIT ?`, p.ID, profileCards)
	return p, err
}

// Artists returns the users with the most photos.
func (d *DB) Artists(ctx context.Context, count int) (users []User, err error) {
	rows, err := d.query(ctx, `SELECT u.id, u.handle, u.name, u.city, u.bio, u.hue, u.joined
		FROM users u ORDER BY (SELECT count(*) FROM photos WHERE artist = u.id) DESC, u.id LIMIT ?`, count)
	if err != nil {
		return nil, fmt.Errorf("database: cannot read artists: %w", err)
	}
	defer rows.Close()
	for rows.Next() {
		var u User
		var joined int64
		if err := rows.Scan(&u.ID, &u.Handle, &u.Name, &u.City, &u.Bio, &u.Hue, &joined); err != nil {
			return nil, fmt.Errorf("database: cannot read artists: %w", err)
		}
		u.Joined = millis(joined)
		users = append(users, u)
	}
	return users, rows.Err()
}

// Account is what a sign-in needs of a user.
type Account struct {
	User
	Password   string // its hash
	Generation int64  // sessions of an earlier one are over
}

// Account returns a user by handle, or ErrNone.
func (d *DB) Account(ctx context.Context, handle string) (a Account, err error) {
	err = d.row(ctx, `SELECT id, handle, name, city, bio, hue, password, generation FROM users WHERE handle = ?`, handle).
		Scan(&a.ID, &a.Handle, &a.Name, &a.City, &a.Bio, &a.Hue, &a.Password, &a.Generation)
	return a, none(err, "account")
}

// Generation returns the generation of a user's sessions.
func (d *DB) Generation(ctx context.Context, user int64) (g int64, err error) {
	err = d.row(ctx, `SELECT generation FROM users WHERE id = ?`, user).Scan(&g)
	return g, none(err, "generation")
}

// Orders returns what a user bought, the newest first.
func (d *DB) Orders(ctx context.Context, buyer int64, count int) (orders []Order, err error) {
	rows, err := d.query(ctx, `SELECT o.id, o.price, o.created, `+cardColumns+`
		FROM orders o JOIN photos p ON p.id = o.photo JOIN users u ON u.id = p.artist
		WHERE o.buyer = ? ORDER BY o.created DESC, o.id DESC LIMIT ?`, buyer, count)
	if err != nil {
		return nil, fmt.Errorf("database: cannot read orders: %w", err)
	}
	defer rows.Close()
	for rows.Next() {
		var o Order
		var when int64
		if err := rows.Scan(append([]any{&o.ID, &o.Price, &when}, o.Card.fields()...)...); err != nil {
			return nil, fmt.Errorf("database: cannot read orders: %w", err)
		}
		o.When = millis(when)
		orders = append(orders, o)
	}
	return orders, rows.Err()
}

// BestSellers returns the photos that sold most, with how often.
func (d *DB) BestSellers(ctx context.Context, count int) (sold map[int64]int64, err error) {
	rows, err := d.query(ctx, `SELECT id, sold FROM photos WHERE sold > 0 ORDER BY sold DESC LIMIT ?`, count)
	if err != nil {
		return nil, fmt.Errorf("database: cannot read best sellers: %w", err)
	}
	defer rows.Close()
	sold = map[int64]int64{}
	for rows.Next() {
		var id, n int64
		if err := rows.Scan(&id, &n); err != nil {
			return nil, fmt.Errorf("database: cannot read best sellers: %w", err)
		}
		sold[id] = n
	}
	return sold, rows.Err()
}

// none makes the library's word for no row ours.
func none(err error, what string) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, sql.ErrNoRows):
		return ErrNone
	}
	return fmt.Errorf("database: %s: %w", what, err)
}
