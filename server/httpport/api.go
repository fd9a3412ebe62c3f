package httpport

import (
	"context"
	"encoding/json"
	"net"
	"net/http"
	"net/netip"
	"strings"
)

const apiPath = "/api/v1/"

// View is one answer of the API: something to be looked at, in JSON. Nothing can
// be changed through this port, which may ask nobody who he is.
type View struct {
	Name string // below /api/v1/
	Look func(context.Context, Visitor) (any, error)
}

// Visitor is the sender of a request, for views that depend on the user.
type Visitor struct {
	Addr           string // host:port
	LoggedIn       bool   // there is a name and a password; whether they are right is to be found out
	User, Password string
	Query          string // of the URL, still encoded

	// Direct: no proxy says that it asks on behalf of another client, and the Host header has an
	// address or localhost. With any other name the request may come from a foreign page whose
	// name was made to resolve to this machine (DNS rebinding).
	Direct bool
}

func visitorOf(r *http.Request) Visitor {
	v := Visitor{Addr: r.RemoteAddr, Query: r.URL.RawQuery, Direct: !byName(r.Host)}
	for _, relayed := range []string{"Forwarded", "Via", "X-Forwarded-For", "X-Real-Ip"} {
		v.Direct = v.Direct && r.Header.Get(relayed) == ""
	}
	v.User, v.Password, v.LoggedIn = r.BasicAuth()
	return v
}

// byName reports whether a Host header has a name, and not an address or localhost.
func byName(host string) bool {
	if h, _, err := net.SplitHostPort(host); err == nil {
		host = h
	}
	_, err := netip.ParseAddr(strings.Trim(host, "[]"))
	return err != nil && !strings.EqualFold(host, "localhost")
}

// serve answers with what is looked at, or says why there is nothing.
func (v View) serve(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Cache-Control", "no-store") // the next visitor may have other rights
	seen, err := v.Look(r.Context(), visitorOf(r))
	if err != nil {
		w.WriteHeader(http.StatusNotFound)
		seen = map[string]string{"error": err.Error()}
	}
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	e.Encode(seen) //nolint:errcheck // the client is gone
}
