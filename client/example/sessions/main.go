// Command sessions is a web site that people can sign in to:
//
//	go run ./client/example/sessions redis://host:port host:port
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"net/http"
	"os"
	"time"

	"github.com/cachedserver/cached/client"
)

func main() {
	c, err := client.Dial(context.Background(), os.Args[1], client.WithLogger(slog.Default()))
	if err != nil {
		log.Fatal(err)
	}
	sessions := client.NewSessions(c, "session", client.Text(), client.SessionPolicy{TTL: time.Hour})
	http.HandleFunc("POST /signin", func(w http.ResponseWriter, r *http.Request) { // once the password was checked
		token, err := sessions.Start(r.Context(), r.FormValue("user"), "an empty basket")
		if err != nil {
			http.Error(w, "try again", http.StatusServiceUnavailable)
			return
		}
		http.SetCookie(w, &http.Cookie{Name: "session", Value: token, HttpOnly: true, SameSite: http.SameSiteLaxMode})
	})
	http.HandleFunc("GET /", func(w http.ResponseWriter, r *http.Request) {
		var token string
		if cookie, err := r.Cookie("session"); err == nil {
			token = cookie.Value
		}
		s, err := sessions.Get(r.Context(), token)
		switch {
		case errors.Is(err, client.ErrNotFound):
			http.Error(w, "sign in first", http.StatusUnauthorized)
		case err != nil:
			http.Error(w, "try again", http.StatusServiceUnavailable)
		default:
			w.Header().Set("Content-Type", "text/plain; charset=utf-8")
			fmt.Fprintf(w, "%s has %s\n", s.User, s.Value)
		}
	})
	log.Fatal(http.ListenAndServe(os.Args[2], nil)) //nolint:gosec // an example
}
