package conventions

import (
	"regexp"
	"strings"
	"testing"
)

// TestEachMetricIsExplained covers the INFO fields that Redis does not have: those that are
// numbers are metrics under the same name, with a text from server/httpport/help.go.
func TestEachMetricIsExplained(t *testing.T) {
	const helpFile = "server/httpport/help.go"
	help := string(sources(t, func(f file) bool { return f.name == helpFile })[0].src)
	field, found := regexp.MustCompile(`(f\.text\()?"(cached_[a-z_]+)"`), 0
	for _, f := range sources(t, func(f file) bool { return f.dir == "server/internal/info" && !f.test }) {
		for _, m := range field.FindAllStringSubmatch(string(f.src), -1) {
			if found++; m[1] == "" && !strings.Contains(help, `"`+m[2]+`":`) {
				t.Errorf("%s: %s is a metric without an explanation in %s", f.name, m[2], helpFile)
			}
		}
	}
	if found < 40 {
		t.Errorf("only %d fields were found", found)
	}
}
