package web

import (
	"bytes"
	"fmt"
	"html/template"
	"net/http"
	"net/url"
	"path"
	"strings"
	"time"

	"github.com/cachedserver/cached/cmd/apptier/internal/database"
)

// view is what every page has, and its own Data.
type view struct {
	Title  string
	Query  string
	Data   any
	Theme  string // "light", "dark", or "" for the system's
	Path   string
	Server string
	User   *database.User
}

// parse makes a set of templates for each page: the layout, the shared parts, and
// the page itself.
func parse() (map[string]*template.Template, error) {
	names, err := pages.ReadDir("pages")
	if err != nil {
		return nil, err
	}
	set := map[string]*template.Template{}
	for _, n := range names {
		name := strings.TrimSuffix(n.Name(), ".html")
		if name == "layout" || name == "parts" {
			continue
		}
		t, err := template.New("layout.html").Funcs(functions).ParseFS(pages, "pages/layout.html", "pages/parts.html", path.Join("pages", n.Name()))
		if err != nil {
			return nil, fmt.Errorf("cannot parse the template of page %s: %w", name, err)
		}
		set[name] = t
	}
	return set, nil
}

// pictures is the version of all pictures, in their URLs: browsers and CDNs keep them for a
// day. It is raised when the same photos come to look different.
const pictures = 1

var functions = template.FuncMap{
	"image":  func(id int64, size string) string { return fmt.Sprintf("/img/%d/%s.jpg?v=%d", id, size, pictures) },
	"static": func(name string) string { return "/static/" + name + "?v=" + staticVersion() },
	"price":  func(cents int64) string { return fmt.Sprintf("%d.%02d", cents/100, cents%100) },
	"ratio":  func(w, h int) string { return fmt.Sprintf("%.3f", float64(w)/float64(max(h, 1))) },
	"initial": func(name string) string {
		for _, r := range name {
			return strings.ToUpper(string(r))
		}
		return "?"
	},
	"date":    func(t time.Time) string { return t.Format("2 January 2006") },
	"month":   func(t time.Time) string { return t.Format("January 2006") },
	"percent": func(a, b int64) int64 { return 100 * a / max(b, 1) },
	"inc":     func(i int) int { return i + 1 },
}

func urlQuery(text string) string { return url.QueryEscape(text) }

func themeOf(name string) string {
	if name == "light" || name == "dark" {
		return name
	}
	return ""
}

// render answers with a page. It is made before the first byte goes out, so that a
// template that fails is a clean error.
func (s *Server) render(w http.ResponseWriter, r *http.Request, status int, name string, v view) error {
	v.Path, v.Server = r.URL.RequestURI(), s.Name
	if c, err := r.Cookie("theme"); err == nil {
		v.Theme = themeOf(c.Value)
	}
	if asked := themeOf(r.FormValue("theme")); asked != "" {
		v.Theme = asked
	}
	if who, err := s.signedIn(r); err == nil {
		u, err := s.Shop.User(r.Context(), who.Handle)
		if err != nil { // the page works without the avatar
			u = database.User{Handle: who.Handle, Name: who.Handle}
		}
		v.User = &u
	}
	var b bytes.Buffer
	if err := s.templates[name].Execute(&b, v); err != nil {
		return fmt.Errorf("cannot render page %s: %w", name, err)
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Header().Set("Cache-Control", "private, no-cache")
	w.WriteHeader(status)
	_, err := w.Write(b.Bytes())
	return err
}
