package harness

import (
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

// HTTPGet returns the status code and body of a GET request.
func HTTPGet(t *testing.T, url string) (int, string) {
	t.Helper()
	client := http.Client{Timeout: time.Minute}
	r, err := client.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Body.Close()
	body, err := io.ReadAll(r.Body)
	if err != nil {
		t.Fatal(err)
	}
	return r.StatusCode, string(body)
}

// AlertRules is the path of the Prometheus alert rules, relative to a package in tests/.
const AlertRules = "../../deploy/prometheus/alerts.yml"

// Promtool runs promtool in the directory of AlertRules, and returns its output and whether it
// succeeded. Without promtool, the test fails in CI and is skipped elsewhere.
func Promtool(t *testing.T, input string, args ...string) (said string, ok bool) {
	t.Helper()
	bin, err := exec.LookPath("promtool")
	if err != nil {
		if os.Getenv("CI") != "" {
			t.Fatal("promtool is not installed: make peers")
		}
		t.Skip("promtool is not installed: make peers")
	}
	cmd := exec.Command(bin, args...)
	cmd.Stdin, cmd.Dir = strings.NewReader(input), filepath.Dir(AlertRules)
	out, err := cmd.CombinedOutput()
	return string(out), err == nil
}

// Alert is one rule of AlertRules.
type Alert struct{ Name, Expr, Remedy, Runbook string }

// Alerts parses AlertRules.
func Alerts(t *testing.T) (all []Alert) {
	t.Helper()
	text, err := os.ReadFile(AlertRules)
	if err != nil {
		t.Fatal(err)
	}
	for _, rule := range strings.Split(string(text), "- alert: ")[1:] {
		field := func(name string) string {
			m := regexp.MustCompile(`(?m)^ +` + name + `: (.+)$`).FindStringSubmatch(rule)
			if m == nil {
				t.Fatalf("an alert has no %s: %s", name, rule)
			}
			return m[1]
		}
		field("severity")
		field("summary")
		name, _, _ := strings.Cut(rule, "\n")
		all = append(all, Alert{name, field("expr"), strings.Trim(field("remedy"), `"`), field("runbook_url")})
	}
	return all
}
