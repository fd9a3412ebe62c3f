package ops

import (
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"

	"github.com/cachedserver/cached/cmd/apptier/internal/logs"
)

// searchLogs returns the matching lines of all processes as a table, which the page puts below its form.
func (s *Server) searchLogs(w http.ResponseWriter, r *http.Request) {
	field := func(name string) string { return strings.TrimSpace(r.FormValue(name)) }
	q := logs.Query{Request: field("request"), Process: field("process"), Text: field("text"), Level: slog.LevelDebug}
	if level := field("level"); level != "" && q.Level.UnmarshalText([]byte(level)) != nil {
		http.Error(w, fmt.Sprintf("invalid level %q; use debug, info, warn or error", level), http.StatusBadRequest)
		return
	}

	found, err := logs.Search(r.Context(), s.stack.Dir, q)
	if err != nil {
		http.Error(w, "cannot search the logs: "+err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	_, _ = io.WriteString(w, render("logs", found)) // the client has disconnected
}
