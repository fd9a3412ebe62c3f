package web

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"unicode/utf8"

	"github.com/cachedserver/cached/cmd/apptier/internal/database"
	"github.com/cachedserver/cached/cmd/apptier/internal/session"
	"github.com/cachedserver/cached/cmd/apptier/internal/shop"
)

var (
	errSignIn  = errors.New("sign in first")
	errBadForm = errors.New("Some fields are missing or invalid. Please check the form.") //nolint:staticcheck // it is shown to people
)

const cookieName = "darkroom"

func token(r *http.Request) string {
	c, err := r.Cookie(cookieName)
	if err != nil {
		return ""
	}
	return c.Value
}

func setToken(w http.ResponseWriter, value string, age int) {
	http.SetCookie(w, &http.Cookie{Name: cookieName, Value: value, Path: "/", MaxAge: age, HttpOnly: true, SameSite: http.SameSiteLaxMode})
}

// newRequest names a wish to buy, so that asking twice is one order.
func newRequest() string { return rand.Text() }

// signedIn returns the session of who asks. That there is none is errSignIn; that
// the cache cannot say is an error of its own: nobody is signed out by it.
func (s *Server) signedIn(r *http.Request) (session.Session, error) {
	t := token(r)
	if t == "" {
		return session.Session{}, errSignIn
	}
	v, err := s.findSession(r.Context(), t)
	if err == nil {
		s.Shop.Seen(v.User)
	}
	return v, err
}

func (s *Server) loginPage(w http.ResponseWriter, r *http.Request) error {
	return s.loginForm(w, r, http.StatusOK, "")
}

func (s *Server) loginForm(w http.ResponseWriter, r *http.Request, status int, wrong string) error {
	artists, err := s.Shop.Artists(r.Context())
	if err != nil {
		return err
	}
	return s.render(w, r, status, "login", view{Title: "Sign in", Data: struct {
		Artists     []database.User
		Next, Wrong string
		Handle      string
	}{artists, local(r.FormValue("next")), wrong, r.FormValue("handle")}})
}

func (s *Server) login(w http.ResponseWriter, r *http.Request) error {
	a, err := s.Shop.Account(r.Context(), strings.ToLower(strings.TrimSpace(r.FormValue("handle"))))
	if err != nil && !errors.Is(err, shop.ErrNotFound) {
		return err
	}
	if err != nil || !session.CheckPassword(a.Password, r.FormValue("password")) {
		return s.loginForm(w, r, http.StatusForbidden, "Incorrect name or password.")
	}
	t, err := s.startSession(r.Context(), a, token(r))
	if err != nil {
		return err
	}
	setToken(w, t, int(s.Signer.TTL.Seconds()))
	http.Redirect(w, r, local(r.FormValue("next")), http.StatusSeeOther)
	return nil
}

// local keeps redirects on this site.
func local(path string) string {
	if !strings.HasPrefix(path, "/") || strings.HasPrefix(path, "//") || strings.HasPrefix(path, `/\`) {
		return "/"
	}
	return path
}

func (s *Server) logout(w http.ResponseWriter, r *http.Request) error {
	if t := token(r); t != "" {
		if err := s.endSession(r.Context(), t); err != nil {
			return err
		}
	}
	setToken(w, "", -1)
	http.Redirect(w, r, "/", http.StatusSeeOther)
	return nil
}

func (s *Server) logoutEverywhere(w http.ResponseWriter, r *http.Request) error {
	who, err := s.signedIn(r)
	if err != nil {
		return err
	}
	if err := s.endAllSessions(r.Context(), who.User); err != nil {
		return err
	}
	setToken(w, "", -1)
	http.Redirect(w, r, "/login", http.StatusSeeOther)
	return nil
}

// me tells programs who they are.
func (s *Server) me(w http.ResponseWriter, r *http.Request) error {
	who, err := s.signedIn(r)
	if errors.Is(err, errSignIn) {
		http.Error(w, "nobody", http.StatusUnauthorized)
		return nil
	}
	if err != nil {
		return err
	}
	w.Header().Set("Content-Type", "application/json")
	return json.NewEncoder(w).Encode(map[string]any{"user": who.User, "handle": who.Handle})
}

func (s *Server) settingsPage(w http.ResponseWriter, r *http.Request) error {
	who, err := s.signedIn(r)
	if err != nil {
		return err
	}
	a, err := s.Shop.Account(r.Context(), who.Handle) // the row itself, since it is to be edited
	if err != nil {
		return err
	}
	return s.settingsForm(w, r, http.StatusOK, a.User, "")
}

func (s *Server) settingsForm(w http.ResponseWriter, r *http.Request, status int, u database.User, wrong string) error {
	return s.render(w, r, status, "settings", view{Title: "Settings", Data: struct {
		database.User
		Wrong string
	}{u, wrong}})
}

func (s *Server) settings(w http.ResponseWriter, r *http.Request) error {
	who, err := s.signedIn(r)
	if err != nil {
		return err
	}
	u := database.User{ID: who.User, Handle: who.Handle, Name: field(r, "name"), City: field(r, "city"), Bio: field(r, "bio")}
	if u.Name == "" {
		return s.settingsForm(w, r, http.StatusBadRequest, u, "Please enter a name.")
	}
	if err := s.Shop.SetProfile(r.Context(), u); err != nil {
		return err
	}
	http.Redirect(w, r, "/u/"+who.Handle, http.StatusSeeOther)
	return nil
}

// field is what somebody typed, at a length that fits a page.
func field(r *http.Request, name string) string {
	const most = 200
	v := strings.TrimSpace(r.FormValue(name))
	if utf8.RuneCountInString(v) > most {
		v = string([]rune(v)[:most])
	}
	return v
}

func (s *Server) theme(w http.ResponseWriter, r *http.Request) error {
	http.SetCookie(w, &http.Cookie{Name: "theme", Value: themeOf(r.FormValue("to")), Path: "/", MaxAge: 1 << 25, SameSite: http.SameSiteLaxMode})
	http.Redirect(w, r, local(r.FormValue("back")), http.StatusSeeOther)
	return nil
}
