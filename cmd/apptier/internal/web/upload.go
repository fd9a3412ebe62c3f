package web

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"

	"github.com/cachedserver/cached/cmd/apptier/internal/database"
	"github.com/cachedserver/cached/cmd/apptier/internal/picture"
	"github.com/cachedserver/cached/cmd/apptier/internal/shop"
)

// uploadForm is what the form has, also after something in it was wrong.
type uploadForm struct {
	Request, Title, Place, Price string
	Crop, Sharpen, Blur          string
	Wrong                        string
	MostMB, MostMegapixels       int
}

func (s *Server) uploadPage(w http.ResponseWriter, r *http.Request) error {
	if _, err := s.signedIn(r); err != nil {
		return err
	}
	return s.uploadForm(w, r, http.StatusOK, uploadForm{Price: "24"})
}

func (s *Server) uploadForm(w http.ResponseWriter, r *http.Request, status int, f uploadForm) error {
	f.Request, f.MostMB, f.MostMegapixels = newRequest(), picture.MostBytes>>20, picture.MostPixels/1_000_000
	return s.render(w, r, status, "upload", view{Title: "Upload", Data: f})
}

// upload takes a picture: it is stored, and a worker makes the photo of it. The answer is 202 and
// shows how far that is.
func (s *Server) upload(w http.ResponseWriter, r *http.Request) error {
	who, err := s.signedIn(r)
	if err != nil {
		return err // before the picture is read
	}
	b, err := pictureOf(r)
	f := uploadForm{Title: field(r, "title"), Place: field(r, "place"), Price: field(r, "price"),
		Crop: field(r, "crop"), Sharpen: field(r, "sharpen"), Blur: field(r, "blur")}
	if !s.Shop.MayUpload(r.Context(), who.User) {
		w.Header().Set("Retry-After", "60")
		f.Wrong = fmt.Sprintf("You can upload %d pictures per minute. Please wait and try again.", shop.UploadsAMinute)
		return s.uploadForm(w, r, http.StatusTooManyRequests, f)
	}
	if err != nil {
		status := http.StatusBadRequest
		if errors.Is(err, errTooLarge) {
			status = http.StatusRequestEntityTooLarge
		}
		f.Wrong = wrongPicture(err)
		return s.uploadForm(w, r, status, f)
	}
	edit, err := picture.ParseEdit(f.Crop, f.Sharpen, f.Blur)
	price, wrong := strconv.Atoi(f.Price)
	request := r.FormValue("request")
	if err != nil || len(request) < 16 || len(request) > 64 {
		return errBadForm
	}
	if wrong != nil || price < 1 || price > 9999 || f.Title == "" || f.Place == "" {
		f.Wrong = "Please enter a title, a place, and a price from 1 to 9999 euros."
		return s.uploadForm(w, r, http.StatusBadRequest, f)
	}
	u := database.Upload{ID: uploadID(who.User, request), Artist: who.User, Title: f.Title, Place: f.Place, Price: 100 * int64(price)}
	if err := s.Shop.Upload(r.Context(), u, edit, b); err != nil {
		return err
	}
	s.Shop.PublishHere(context.WithoutCancel(r.Context()), u.ID) // the visitor may leave
	return s.showProgress(w, r, http.StatusAccepted, u, 0)
}

// uploadID names what a user sent with one form: sent twice it is one upload, and nobody can name another's.
func uploadID(user int64, request string) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%d:%s", user, request))
	return hex.EncodeToString(sum[:16])
}

var errTooLarge = errors.New("the file is too large")

// pictureOf reads the form into r.Form, and returns its picture, which it checks without decoding a pixel. It discards
// the rest of a file that is too large. Otherwise the later fields would be lost, and the browser might see a
// connection reset instead of the form.
func pictureOf(r *http.Request) (b []byte, err error) {
	const maxFields, maxField = 20, 4 << 10
	if err := r.ParseForm(); err != nil {
		return nil, err
	}
	form, err := r.MultipartReader()
	if err != nil {
		return nil, err
	}

	for range maxFields {
		part, err := form.NextPart()
		if err != nil {
			break // the end, or a broken form that the checks below and in upload reject
		}
		if part.FormName() == "picture" {
			b, err = io.ReadAll(io.LimitReader(part, picture.MostBytes+1))
		} else {
			var value []byte
			value, err = io.ReadAll(io.LimitReader(part, maxField))
			r.Form.Set(part.FormName(), string(value))
		}
		if err != nil {
			return nil, err
		}
	}

	if len(b) > picture.MostBytes {
		return nil, errTooLarge
	}
	return b, picture.Check(b)
}

func wrongPicture(err error) string {
	switch {
	case errors.Is(err, errTooLarge):
		return fmt.Sprintf("The file is larger than %d MiB. Please choose a smaller one.", picture.MostBytes>>20)
	case errors.Is(err, picture.ErrPixels):
		return fmt.Sprintf("The picture has more than %d megapixels. Please choose a smaller one.", picture.MostPixels/1_000_000)
	case errors.Is(err, picture.ErrSmall):
		return fmt.Sprintf("The picture must be at least %d pixels wide and high.", picture.LeastSide)
	case errors.Is(err, picture.ErrFormat):
		return "This is neither a JPEG nor a PNG picture."
	}
	return "Please choose a picture."
}

// progress shows a photographer what became of an upload.
func (s *Server) progress(w http.ResponseWriter, r *http.Request) error {
	who, err := s.signedIn(r)
	if err != nil {
		return err
	}
	u, waiting, err := s.Shop.Progress(r.Context(), r.PathValue("id"))
	if err == nil && u.Artist != who.User {
		err = shop.ErrNotFound
	}
	if err != nil {
		return err
	}
	return s.showProgress(w, r, http.StatusOK, u, waiting)
}

// showProgress shows a page that asks again until there is nothing more to come.
func (s *Server) showProgress(w http.ResponseWriter, r *http.Request, status int, u database.Upload, waiting int64) error {
	if u.Photo == 0 && u.Failed == "" {
		w.Header().Set("Refresh", "1; url=/upload/"+u.ID)
	}
	return s.render(w, r, status, "progress", view{Title: "Your upload", Data: struct {
		database.Upload
		Waiting int64
	}{u, waiting}})
}
