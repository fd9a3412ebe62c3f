package stack

import (
	"path/filepath"
	"strings"
)

// Edges returns the CDN processes, one per region.
func (s *Stack) Edges() []*Process { return s.By(roleEdge) }

// PurgeTokenFile returns the file with the token that authorizes a purge.
func (s *Stack) PurgeTokenFile() string { return filepath.Join(s.Dir, "purge.token") }

func (s *Stack) edgeArgs(region int, name, addr string) []string {
	var origins []string
	for _, p := range s.In(region, roleWeb) {
		origins = append(origins, p.Addr)
	}
	args := append(s.cacheFlags(region), "--listen", addr, "--name", name, "--origins", strings.Join(origins, ","))
	if s.Secured() {
		args = append(args, "--cache-access", string(s.Access()))
	}
	return args
}
