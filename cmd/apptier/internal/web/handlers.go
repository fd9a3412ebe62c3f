package web

import (
	"encoding/json"
	"errors"
	"net/http"
	"strconv"

	"github.com/cachedserver/cached/cmd/apptier/internal/database"
	"github.com/cachedserver/cached/cmd/apptier/internal/shop"
)

// listPage is one page of a list, with the URLs of its neighbours.
type listPage[T any] struct {
	Items          []T
	Page           int
	Earlier, Later string
}

// paginate takes a page as package shop returns it. url lacks only the number of a page.
func paginate[T any](items []T, page int, url string) listPage[T] {
	l := listPage[T]{Items: items, Page: page}
	if page > 1 {
		l.Later = url + strconv.Itoa(page-1)
	}
	if len(items) > shop.PerPage {
		l.Items, l.Earlier = items[:shop.PerPage], url+strconv.Itoa(page+1)
	}
	return l
}

func (s *Server) home(w http.ResponseWriter, r *http.Request) error {
	page := pageNumber(r)
	cards, err := s.Shop.Feed(r.Context(), page)
	if err != nil {
		return err
	}
	artists, err := s.Shop.Artists(r.Context())
	if err != nil {
		return err
	}
	return s.render(w, r, http.StatusOK, "home", view{Data: struct {
		listPage[database.Card]
		Leaders []shop.Ranked
		Artists []database.User
	}{paginate(cards, page, "/?page="), s.Shop.Leaders(r.Context(), 6), artists}})
}

func (s *Server) photo(w http.ResponseWriter, r *http.Request) error {
	id, err := number(r, "id")
	if err != nil {
		return err
	}
	p, err := s.Shop.Photo(r.Context(), id)
	if err != nil {
		return err
	}
	artist, err := s.Shop.Profile(r.Context(), p.Handle)
	if err != nil {
		return err
	}
	s.Shop.Viewed(id)
	return s.render(w, r, http.StatusOK, "photo", view{Title: p.Title, Data: struct {
		database.Photo
		Profile database.Profile
		More    []database.Card
		Request string
	}{p, artist, others(artist.Cards, id, 6), newRequest()}})
}

// others are the first cards but that of the photo itself.
func others(cards []database.Card, id int64, most int) (list []database.Card) {
	for _, c := range cards {
		if c.ID != id && len(list) < most {
			list = append(list, c)
		}
	}
	return list
}

// photoJSON is a photo for programs; it takes one query at most, or two with shards.
func (s *Server) photoJSON(w http.ResponseWriter, r *http.Request) error {
	id, err := number(r, "id")
	if err != nil {
		return err
	}
	p, err := s.Shop.Photo(r.Context(), id)
	if err != nil {
		return err
	}
	w.Header().Set("Content-Type", "application/json")
	return json.NewEncoder(w).Encode(p)
}

func (s *Server) profile(w http.ResponseWriter, r *http.Request) error {
	p, err := s.Shop.Profile(r.Context(), r.PathValue("handle"))
	if err != nil {
		return err
	}
	page, cards := pageNumber(r), p.Cards
	if page > 1 {
		if cards, err = s.Shop.Portfolio(r.Context(), p.ID, page); err != nil {
			return err
		}
	}
	return s.render(w, r, http.StatusOK, "profile", view{Title: p.Name, Data: struct {
		database.Profile
		listPage[database.Card]
	}{p, paginate(cards, page, "?page=")}})
}

func (s *Server) search(w http.ResponseWriter, r *http.Request) error {
	q, page := r.FormValue("q"), pageNumber(r)
	var cards []database.Card
	if shop.Normal(q) != "" {
		var err error
		if cards, err = s.Shop.Search(r.Context(), q, page); err != nil {
			return err
		}
	}
	return s.render(w, r, http.StatusOK, "search", view{Title: "Search", Query: q, Data: struct {
		listPage[database.Card]
		Tags []string
	}{paginate(cards, page, "/search?q="+urlQuery(q)+"&page="), popular}})
}

// popular are words that find something.
var popular = []string{"mountains", "mist", "sea", "sunset", "desert", "aurora", "forest", "city", "night", "minimal", "snow"}

func (s *Server) buy(w http.ResponseWriter, r *http.Request) error {
	who, err := s.signedIn(r)
	if err != nil {
		return err
	}
	id, err := number(r, "id")
	if err != nil {
		return err
	}
	request := r.FormValue("request")
	if len(request) < 16 || len(request) > 64 {
		return errBadForm
	}
	if err := s.Shop.Buy(r.Context(), strconv.FormatInt(who.User, 10)+":"+request, id, who.User); err != nil {
		return err
	}
	http.Redirect(w, r, "/orders?new=1", http.StatusSeeOther)
	return nil
}

func (s *Server) orders(w http.ResponseWriter, r *http.Request) error {
	who, err := s.signedIn(r)
	if err != nil {
		return err
	}
	page := pageNumber(r)
	orders, err := s.Shop.Orders(r.Context(), who.User, page)
	if err != nil && !errors.Is(err, database.ErrPartial) {
		return err
	}
	return s.render(w, r, http.StatusOK, "orders", view{Title: "Licences", Data: struct {
		listPage[database.Order]
		New, Partial bool
	}{paginate(orders, page, "/orders?page="), r.FormValue("new") != "", err != nil}})
}

func (s *Server) nowhere(http.ResponseWriter, *http.Request) error { return shop.ErrNotFound }
