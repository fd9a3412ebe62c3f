package database

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"
)

// Upload is a picture that a photographer sent. It becomes a photo when a worker has made what
// pages show of it; its ID is that of the worker's job as well.
type Upload struct {
	ID     string
	Artist int64
	Handle string // of the artist
	Title  string
	Place  string
	Price  int64 // cents
	Edit   string
	Sent   time.Time

	Photo  int64  // 0: not yet
	Failed string // why there will be none
}

// UploadScene is before the ID of an upload in Photo.Scene: the picture is not painted.
const UploadScene = "upload:"

// uploadLicences is how many licences of an uploaded photo are sold.
const uploadLicences = 50

// uploadSchema is in words that SQLite and PostgreSQL both know.
const uploadSchema = `
CREATE TABLE IF NOT EXISTS uploads (
	id TEXT PRIMARY KEY, artist BIGINT NOT NULL REFERENCES users(id), title TEXT NOT NULL, place TEXT NOT NULL,
	price BIGINT NOT NULL, edit TEXT NOT NULL, created BIGINT NOT NULL,
	photo BIGINT NOT NULL DEFAULT 0, failed TEXT NOT NULL DEFAULT '');
CREATE INDEX IF NOT EXISTS uploads_waiting ON uploads (created) WHERE photo = 0 AND failed = '';
`

// AddUpload notes a picture that was sent. The same twice is one.
func (d *DB) AddUpload(ctx context.Context, u Upload) error {
	err := d.exec(ctx, `INSERT INTO uploads (id, artist, title, place, price, edit, created)
		VALUES (?, ?, ?, ?, ?, ?, ?) ON CONFLICT (id) DO NOTHING`,
		u.ID, u.Artist, u.Title, u.Place, u.Price, u.Edit, time.Now().UnixMilli())
	return none(err, "upload")
}

// Upload returns an upload, or ErrNone.
func (d *DB) Upload(ctx context.Context, id string) (u Upload, err error) {
	var created int64
	err = d.row(ctx, `SELECT up.id, up.artist, u.handle, up.title, up.place, up.price, up.edit, up.created, up.photo, up.failed
		FROM uploads up JOIN users u ON u.id = up.artist WHERE up.id = ?`, id).
		Scan(&u.ID, &u.Artist, &u.Handle, &u.Title, &u.Place, &u.Price, &u.Edit, &created, &u.Photo, &u.Failed)
	u.Sent = millis(created)
	return u, none(err, "upload")
}

// Publish makes an upload the photo u.Photo, once: the upload's row tells that it was done, in the same
// transaction. It returns false when it was done before.
func (d *DB) Publish(ctx context.Context, u Upload, width, height int, stain *Stain) (first bool, err error) {
	err = d.change(ctx, stain, func(tx *sql.Tx) error {
		r, err := tx.ExecContext(ctx, `UPDATE uploads SET photo = ? WHERE id = ? AND photo = 0`, u.Photo, u.ID)
		if err != nil {
			return fmt.Errorf("database: publish: %w", err)
		}
		if n, _ := r.RowsAffected(); n == 0 {
			return errAgain
		}
		_, err = tx.ExecContext(ctx, `INSERT INTO photos (id, artist, title, place, story, camera, scene, seed, width, height, price, licences, created)
			VALUES (?, ?, ?, ?, '', '', ?, 0, ?, ?, ?, ?, ?)`,
			u.Photo, u.Artist, u.Title, u.Place, UploadScene+u.ID, width, height, u.Price, uploadLicences, time.Now().UnixMilli())
		return none(err, "publish")
	})
	if errors.Is(err, errAgain) {
		return false, nil
	}
	return err == nil, err
}

var errAgain = errors.New("database: upload already published")

// FailUpload says why an upload will not become a photo. One that is a photo stays one.
func (d *DB) FailUpload(ctx context.Context, id, why string) error {
	return d.exec(ctx, `UPDATE uploads SET failed = ? WHERE id = ? AND photo = 0`, why, id)
}

// WaitingUploads returns the IDs of uploads that have waited for at least that long, the oldest first.
func (d *DB) WaitingUploads(ctx context.Context, age time.Duration) (ids []string, err error) {
	rows, err := d.query(forUpkeep(ctx), `SELECT id FROM uploads WHERE photo = 0 AND failed = '' AND created <= ? ORDER BY created LIMIT 500`,
		time.Now().Add(-age).UnixMilli())
	if err != nil {
		return nil, fmt.Errorf("database: cannot read uploads: %w", err)
	}
	defer rows.Close()
	for rows.Next() {
		var id string
		if err := rows.Scan(&id); err != nil {
			return nil, fmt.Errorf("database: cannot read uploads: %w", err)
		}
		ids = append(ids, id)
	}
	return ids, rows.Err()
}

// Published counts the photos that uploads became, and the uploads that did: as many, if none was
// published twice.
func (d *DB) Published(ctx context.Context) (photos, uploads int64, err error) {
	err = d.row(ctx, `SELECT count(*), count(DISTINCT scene) FROM photos WHERE scene LIKE ?`, UploadScene+"%").Scan(&photos, &uploads)
	return photos, uploads, none(err, "published")
}

// Revenue is what all orders together brought, in cents.
func (d *DB) Revenue(ctx context.Context) (cents int64, err error) {
	err = d.row(ctx, `SELECT CAST(coalesce(sum(price), 0) AS BIGINT) FROM orders`).Scan(&cents)
	return cents, none(err, "revenue")
}
