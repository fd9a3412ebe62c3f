package conventions

import (
	"path"
	"slices"
	"strings"
	"testing"
)

// releasedAddresses maps each manual address in the messages and alerts of releases 0.1.0 to
// 0.3.0 to the page that has its content now. A short page at the old address links to it.
var releasedAddresses = map[string]string{
	"docs/cluster-clients.md":                 "develop/connecting.md#redis-cluster-clients",
	"docs/mirrors.md":                         "operate/mirrors.md",
	"docs/operations.md#alerts":               "operate/monitoring.md#alerts",
	"docs/operations.md#drain-remove-replace": "operate/deployment.md#drain-remove-replace",
	"docs/operations.md#log-messages":         "recover/troubleshooting.md#log-messages",
	"docs/operations.md#quorum-loss":          "recover/quorum-loss.md",
	"docs/operations.md#readiness":            "operate/deployment.md#readiness",
	"docs/operations.md#scale-down":           "operate/deployment.md#scale-down",
	"docs/operations.md#what-the-log-says":    "recover/troubleshooting.md#log-messages",
	"docs/persistence.md#missing-manifest":    "recover/restore.md#missing-manifest",
	"docs/security.md":                        "operate/security.md",
	"docs/security.md#between-nodes":          "operate/security.md#between-nodes",
}

// TestReleasedAddressesLeadToTheirContent checks each pointer. The test of all links checks that
// its target exists.
func TestReleasedAddressesLeadToTheirContent(t *testing.T) {
	all := pages(t)
	for address, target := range releasedAddresses {
		page, fragment, _ := strings.Cut(address, "#")
		sections := strings.Split(all[page], "\n## ")
		links := func(section string) bool {
			title, body, _ := strings.Cut(section, "\n")
			return (fragment == "" || anchor(title) == fragment) && strings.Contains(body, "]("+target+")")
		}
		if !slices.ContainsFunc(sections, links) {
			t.Errorf("%s does not link to %s", address, target)
		}
	}
}

// TestOnlyEarlierReleasesUsePointerPages checks that current messages and links name the pages
// that have the content, and that every such page but the index is in one of the manual's directories.
func TestOnlyEarlierReleasesUsePointerPages(t *testing.T) {
	pointers := map[string]bool{}
	for address := range releasedAddresses {
		page, _, _ := strings.Cut(address, "#")
		pointers[page] = true
	}
	for name, text := range pages(t) {
		if path.Dir(name) == "docs" && name != "docs/README.md" && !pointers[name] {
			t.Errorf("%s belongs in a subdirectory of docs", name)
		}
		for _, m := range link.FindAllStringSubmatch(text, -1) {
			if file, _, _ := strings.Cut(m[1], "#"); pointers[path.Join(path.Dir(name), file)] {
				t.Errorf("%s links to %s, which has moved", name, m[1])
			}
		}
	}
	for _, f := range sources(t, notTest) {
		for page := range pointers {
			if strings.Contains(string(f.src), page) {
				t.Errorf("%s names %s, which has moved", f.name, page)
			}
		}
	}
}
