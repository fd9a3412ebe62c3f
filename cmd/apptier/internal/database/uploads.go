package database

import (
	"context"
	"crypto/sha256"
	"database/sql"
	"encoding/binary"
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

// PhotoID returns the ID of the photo that the upload becomes. It is above the IDs of the sample data, and
// exact as a JavaScript number. Visitors are unlikely to have requested it, so no cache holds a "not found" for it.
func (u Upload) PhotoID() int64 {
	const lowest, limit = 1 << 32, 1 << 53
	sum := sha256.Sum256([]byte(u.ID))
	return int64(lowest + binary.BigEndian.Uint64(sum[:])%(limit-lowest))
}

// Publish adds the photo of an upload to its shard, and then marks the upload as done. It is safe to retry, because
// every attempt uses the same photo ID. It returns false if the photo already existed.
func (d *DB) Publish(ctx context.Context, u Upload, width, height int, stain *Stain) (first bool, err error) {
	err = d.changePhoto(ctx, u.PhotoID(), stain, func(tx *sql.Tx) error {
		r, err := tx.ExecContext(ctx, `INSERT INTO photos (id, artist, title, place, story, camera, scene, seed, width, height, price, licences, created)
			VALUES (?, ?, ?, ?, '', '', ?, 0, ?, ?, ?, ?, ?) ON CONFLICT DO NOTHING`,
			u.PhotoID(), u.Artist, u.Title, u.Place, UploadScene+u.ID, width, height, u.Price, uploadLicences, time.Now().UnixMilli())
		if err == nil {
			n, _ := r.RowsAffected()
			first = n > 0
		}
		return none(err, "publish")
	})
	if err != nil {
		return false, err
	}
	return first, d.exec(ctx, `UPDATE uploads SET photo = ?, failed = '' WHERE id = ? AND photo = 0`, u.PhotoID(), u.ID)
}

// FailUpload says why an upload will not become a photo. One that is a photo stays one.
func (d *DB) FailUpload(ctx context.Context, id, why string) error {
	return d.exec(ctx, `UPDATE uploads SET failed = ? WHERE id = ? AND photo = 0`, why, id)
}

// WaitingUploads returns the IDs of uploads that have waited for at least that long, the oldest first.
func (d *DB) WaitingUploads(ctx context.Context, age time.Duration) (ids []string, err error) {
	rows, err := d.query(forUpkeep(ctx), `SELECT id FROM uploads WHERE photo = 0 AND failed = '' AND created <= ? ORDER BY created LIMIT 500`,
		time.Now().Add(-age).UnixMilli())
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	for rows.Next() {
		var id string
		if err := rows.Scan(&id); err != nil {
			return nil, err
		}
		ids = append(ids, id)
	}
	return ids, rows.Err()
}

// Published counts the photos that uploads became, and the uploads that did: as many, if none was
// published twice.
func (d *DB) Published(ctx context.Context) (photos, uploads int64, err error) {
	return totals(gather(ctx, d, nil, twoNumbers, `SELECT count(*), count(DISTINCT scene) FROM p WHERE scene LIKE ?`, UploadScene+"%"))
}

// Revenue is what all orders together brought, in cents.
func (d *DB) Revenue(ctx context.Context) (cents int64, err error) {
	_, cents, err = totals(gather(ctx, d, nil, twoNumbers, `SELECT count(*), coalesce(sum(o.price), 0) FROM orders o JOIN p ON p.id = o.photo`))
	return cents, err
}
