package monitoring

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/harness"
)

func TestAlertsFireWhenTheyShould(t *testing.T) {
	suite.Long(t)
	t.Parallel()
	if said, ok := harness.Promtool(t, "", "test", "rules", "alerts_test.yml"); !ok {
		t.Error(said)
	}
	if said, ok := harness.Promtool(t, "", "check", "config", "prometheus.yml"); !ok {
		t.Error(said)
	}
}

var update = flag.Bool("update", false, "write the table of alerts in docs/operate/monitoring.md")

//go:generate go test -run TestTheManualHasTheAlerts . -update
func TestTheManualHasTheAlerts(t *testing.T) {
	t.Parallel()
	const page, begin, end = "../../docs/operate/monitoring.md", "<!-- alerts: go generate ./tests/monitoring -->\n", "<!-- end of alerts -->"
	manual := readFile(t, page)
	before, rest, found := strings.Cut(manual, begin)
	_, after, closed := strings.Cut(rest, end)
	if !found || !closed {
		t.Fatalf("%s has no place for the alerts", page)
	}
	table := "| Alert | Action |\n|---|---|\n"
	tested := readFile(t, "../../deploy/prometheus/alerts_test.yml")
	all := harness.Alerts(t)
	for _, a := range all {
		table += fmt.Sprintf("| %s | %s |\n", a.Name, a.Remedy)
		if strings.Count(tested, "alertname: "+a.Name+"\n") < 2 {
			t.Errorf("%s: alerts_test.yml does not try when it fires and when it does not", a.Name)
		}
		file, anchor, _ := strings.Cut(strings.TrimPrefix(a.Runbook, "https://github.com/cachedserver/cached/blob/main/"), "#")
		title := regexp.MustCompile(`(?im)^#+ ` + strings.ReplaceAll(anchor, "-", "[, -]+") + `$`)
		if !title.MatchString(readFile(t, "../../"+file)) && anchor != "" {
			t.Errorf("%s: %s has no heading %s", a.Name, file, anchor)
		}
	}
	if len(all) < 11 {
		t.Errorf("%d alerts", len(all))
	}
	want := before + begin + table + end + after
	if *update {
		if err := os.WriteFile(page, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if want != manual {
		t.Errorf("%s has other alerts than %s: go generate ./tests/monitoring", page, harness.AlertRules)
	}
}

func readFile(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
