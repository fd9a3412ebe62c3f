package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"time"

	"github.com/cachedserver/cached/cmd/internal/overview"
	"github.com/cachedserver/cached/internal/errcode"
)

// isStandalone reports whether err is a standalone node's reply to a cluster command.
func isStandalone(err error) bool {
	return errcode.Is(err, errcode.Standalone)
}

// nodeJSON returns the reply to a NODE subcommand. For STATUS on a standalone node, it returns
// an overview.Standalone instead of the node's error.
func (a *asked) nodeJSON(subcommand string) ([]byte, error) {
	r, err := a.ask("NODE", subcommand)
	if subcommand != "STATUS" || !isStandalone(err) {
		return r.Str, err
	}
	info, err := a.info("default", "tls")
	if err != nil {
		return nil, err
	}
	return json.Marshal(overview.NewStandalone(a.addr, info))
}

func writeStandalone(w io.Writer, s *overview.Standalone, look style) {
	fmt.Fprintf(w, "node        %s (standalone): %s\n", s.Addr, look.state(s.State))
	if s.Master != "" {
		fmt.Fprintf(w, "replica of  %s\n", s.Master)
	}
	fmt.Fprintf(w, "uptime      %s\n", time.Duration(s.Uptime)*time.Second)
	fmt.Fprintf(w, "clients     %d\n", s.Clients)
	if total := s.Hits + s.Misses; total > 0 {
		fmt.Fprintf(w, "hit ratio   %.1f %% of %d lookups\n", 100*float64(s.Hits)/float64(total), total)
	} else {
		fmt.Fprintln(w, "hit ratio   no lookups yet")
	}
	fmt.Fprintf(w, "data        %d keys\n", s.Keys)
	if s.MemoryMax > 0 {
		fmt.Fprintf(w, "memory      %s of %s\n", size(s.MemoryUsed), size(s.MemoryMax))
	} else {
		fmt.Fprintf(w, "memory      %s, no limit\n", size(s.MemoryUsed))
	}
	fmt.Fprintf(w, "evictions   %d keys\n", s.Evicted)
	writeProtected(w, s.Protected, "")
	writeNextExpiry(w, overview.CheckOwnCertificates(s.Certificates))
	writeProblems(w, s.Problems, look)
	writeNotes(w, s.Notes)
}
