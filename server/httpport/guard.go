package httpport

import (
	"net/http"
	"net/netip"
	"strings"
)

func (o *Options) guarded() bool { return o.Guarded != nil && o.Guarded() }

// guard requires a name and a password (RFC 7617) except for the health checks and the console's files. It checks the
// console's credentials even if the port needs none, so that the page stops sending a password that has changed.
func guard(o Options, h http.Handler) http.Handler {
	// The delay of a failed login outlasts a closed connection, so the limit of connections does not bound the requests.
	guarded := make(queue, 2*maxConns).serve(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		user, password, given := r.BasicAuth()
		if !consoleFile(r.URL.Path) && (o.guarded() || given && fromConsole(r) && o.Login != nil) {
			if !given || !o.Login(r.RemoteAddr, user, password) {
				askLogin(w, r)
				return
			}
		}
		h.ServeHTTP(w, r)
	}))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/livez" || r.URL.Path == "/readyz" {
			h.ServeHTTP(w, r)
		} else {
			guarded(w, r)
		}
	})
}

// consoleFile reports whether a path is one of the console's files. They contain no data, and include its sign-in form.
func consoleFile(path string) bool {
	return path == "/console" || strings.HasPrefix(path, "/console/") && !strings.Contains(path, "..")
}

// fromConsole reports whether the console's script has sent a request.
func fromConsole(r *http.Request) bool { return r.Header.Get("X-Requested-With") == "cached-console" }

// login asks for a name and a password on a port that needs none, for what the console shows only
// to some users. It refuses where the password would be sent in the clear.
func login(o Options) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if o.Login == nil || o.TLS == nil && !o.guarded() && !fromHere(r) {
			http.Error(w, "login refused because the password would be sent unencrypted; log in from the node's machine, or start the node with --http-tls yes", http.StatusForbidden)
			return
		}
		user, password, given := r.BasicAuth()
		if !given || !o.Login(r.RemoteAddr, user, password) {
			askLogin(w, r)
			return
		}
		http.Redirect(w, r, "/console/", http.StatusSeeOther)
	}
}

// askLogin has a browser ask for a name and a password, and send them from then on. The console has its own form.
func askLogin(w http.ResponseWriter, r *http.Request) {
	if !fromConsole(r) {
		w.Header().Set("WWW-Authenticate", `Basic realm="cached", charset="UTF-8"`)
	}
	http.Error(w, "authentication required: log in as a user with permission to run INFO", http.StatusUnauthorized)
}

// fromHere reports whether a request comes from this machine.
func fromHere(r *http.Request) bool {
	from, err := netip.ParseAddrPort(r.RemoteAddr)
	return err == nil && from.Addr().Unmap().IsLoopback()
}
