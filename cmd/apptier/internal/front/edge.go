package front

import (
	"net/http"
	"slices"
	"strings"
)

// AssetPrefixes returns the URL prefixes that an edge serves.
func AssetPrefixes() []string { return []string{"/img/", "/static/"} }

func readsAsset(r *http.Request) bool {
	return (r.Method == http.MethodGet || r.Method == http.MethodHead) &&
		slices.ContainsFunc(AssetPrefixes(), func(prefix string) bool { return strings.HasPrefix(r.URL.Path, prefix) })
}

// first chooses the server for the first attempt at a request. Assets go to the edge of the visitor's region
// while that edge is healthy. Retries always go to web servers.
func (f *Front) first(r *http.Request) (u *upstream, region string) {
	regions := f.order(r)
	if len(regions) > 0 && readsAsset(r) {
		if edge := regions[0].edge; edge != nil && edge.healthy.Load() {
			return edge, regions[0].Name
		}
	}
	return f.choose(regions, nil)
}

// upstreams returns the region's web servers and its edge.
func (g *region) upstreams() []*upstream {
	if g.edge == nil {
		return g.servers
	}
	return append(slices.Clip(g.servers), g.edge)
}
