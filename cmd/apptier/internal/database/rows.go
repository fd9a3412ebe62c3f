package database

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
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

const selectUsers = `SELECT id, handle, name, city, bio, hue, joined FROM users `

func (u *User) fields() []any {
	return []any{&u.ID, &u.Handle, &u.Name, &u.City, &u.Bio, &u.Hue, (*timestamp)(&u.Joined)}
}

// users returns users by ID.
func (d *DB) users(ctx context.Context, ids []int64) (map[int64]User, error) {
	if len(ids) == 0 {
		return nil, nil
	}
	rows, err := d.query(ctx, selectUsers+`WHERE id IN `+sqlList(ids))
	list, err := collect(rows, err, (*User).fields)
	users := map[int64]User{}
	for _, u := range list {
		users[u.ID] = u
	}
	return users, none(err, "users")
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

// Revoked reports whether Revoke was called for a token.
func (d *DB) Revoked(ctx context.Context, id string) (revoked bool, err error) {
	err = d.row(ctx, `SELECT count(*) > 0 FROM revoked_tokens WHERE id = ?`, id).Scan(&revoked)
	return revoked, none(err, "revoked")
}

// none makes the library's word for no row ours.
func none(err error, what string) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, sql.ErrNoRows):
		return ErrNone
	}
	return fmt.Errorf("the %q database query failed: %w", what, err)
}
