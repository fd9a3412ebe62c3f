package clustered

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/cachedserver/cached/server/httpport"
	"github.com/cachedserver/cached/tests/internal/harness"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

const dashboards = "../../deploy/grafana/*.json"

// asExporter are metrics whose names promtool dislikes, and why they stay so: redis_exporter
// has them, and so have the dashboards and alerts that are made for it.
var asExporter = regexp.MustCompile(`^redis_(aof_(current|last)_rewrite_duration_sec|current_eviction_exceeded_time_ms|dump_payload_sanitizations|` +
	`eviction_exceeded_time_ms_total|expire_cycle_cpu_time_ms_total|instantaneous_eventloop_cycles_per_sec|io_threaded_(reads|writes)_processed|` +
	`memory_used_vm_total|migrate_cached_sockets_total|rdb_(current|last)_bgsave_duration_sec|rdb_saves_total|total_error_replies|` +
	`total_(reads|writes)_processed|unexpected_error_replies)$`)

// scrapeNode is the answer of /metrics at the first node, after some traffic.
func scrapeNode(t *testing.T, c *testcluster.InProcess) string {
	t.Helper()
	client, key := harness.DialWire(t, c.Nodes[0].Addr()), keyLedBy(c, 0, "scraped")
	for _, line := range []string{"SET " + key + " 1", "GET " + key, "GET nosuch", "INCR a x"} {
		client.Do(t, line)
	}
	srv := c.Nodes[0]
	d, err := httpport.Open(httpport.Options{
		Addr: "127.0.0.1:0", Source: srv, Stats: srv.Stats(), Replies: srv.Replies, Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close(t.Context()) //nolint:errcheck // a test's
	defer http.DefaultClient.CloseIdleConnections()
	code, text := harness.HTTPGet(t, "http://"+d.Addr()+"/metrics")
	if code != http.StatusOK {
		t.Fatalf("%d: %s", code, text)
	}
	return text
}

func metricsAreWellFormed(t *testing.T, c *testcluster.InProcess) {
	text := scrapeNode(t, c)
	if vague := regexp.MustCompile(`(?m)^# HELP \w+ INFO field .*`).FindString(text); vague != "" {
		t.Errorf("%q explains nothing: add it to server/httpport/help.go", vague)
	}
	said, _ := harness.Promtool(t, text, "check", "metrics")
	for line := range strings.Lines(said) {
		if name, _, _ := strings.Cut(line, " "); !asExporter.MatchString(name) {
			t.Error(line)
		}
	}
}

// labelsOf are the metrics in an exposition with the labels that they have. A scrape adds
// job and instance.
func labelsOf(exposition string) map[string]map[string]bool {
	found := map[string]map[string]bool{}
	for _, m := range regexp.MustCompile(`(?m)^(\w+)(?:\{(.*)\})? `).FindAllStringSubmatch(exposition, -1) {
		if found[m[1]] == nil {
			found[m[1]] = map[string]bool{"job": true, "instance": true}
		}
		for _, l := range regexp.MustCompile(`(\w+)="`).FindAllStringSubmatch(m[2], -1) {
			found[m[1]][l[1]] = true
		}
	}
	return found
}

// query is a PromQL expression of a dashboard.
type query struct{ panel, expr, legend string }

// queriesOf finds all expressions in a dashboard, those of its variables included.
func queriesOf(t *testing.T, file string) (all []query) {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var d struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr, LegendFormat string }
		}
		Templating struct {
			List []struct {
				Name  string
				Query any
			}
		}
	}
	if err := json.Unmarshal(text, &d); err != nil {
		t.Fatalf("%s: %v", file, err)
	}
	for _, p := range d.Panels {
		for _, x := range p.Targets {
			all = append(all, query{p.Title, x.Expr, x.LegendFormat})
		}
	}
	for _, v := range d.Templating.List {
		if m := regexp.MustCompile(`label_values\((.*), (\w+)\)`).FindStringSubmatch(fmt.Sprint(v.Query)); m != nil {
			all = append(all, query{"variable " + v.Name, m[1], "{{" + m[2] + "}}"})
		}
	}
	return all
}

// faultsOf are the metrics and labels in a query that the exposition has not.
func (q query) faultsOf(have map[string]map[string]bool) (faults []string) {
	names := regexp.MustCompile(`\b(?:redis|cached|process|go)_\w+`).FindAllString(q.expr, -1)
	labels := regexp.MustCompile(`(\w+)=~?"`).FindAllStringSubmatch(q.expr, -1)
	labels = append(labels, regexp.MustCompile(`\{\{(\w+)\}\}`).FindAllStringSubmatch(q.legend, -1)...)
	if len(names) == 0 {
		faults = append(faults, "no metric")
	}
	for _, name := range names {
		if have[name] == nil {
			faults = append(faults, "metric "+name)
			continue
		}
		for _, l := range labels {
			if !have[name][l[1]] {
				faults = append(faults, "label "+l[1]+" of "+name)
			}
		}
	}
	return faults
}

func dashboardsAndAlertsAskForWhatIsThere(t *testing.T, c *testcluster.InProcess) {
	have := labelsOf(scrapeNode(t, c))
	have["cached_tls_cert_expires_in_seconds"] = map[string]bool{}            // needs TLS; see TestCertificateExpiryIsReported
	for _, name := range []string{"lag_seconds", "stalled", "keys_refused"} { // need a mirror; see TestEndedSessionsStayEndedThroughFailoverAndFailback
		have["cached_mirror_"+name] = map[string]bool{"job": true, "mirror": true}
	}
	files, _ := filepath.Glob(dashboards)
	if len(files) < 2 {
		t.Fatalf("only %d dashboards", len(files))
	}
	rules := "groups:\n- name: dashboards\n  rules:\n"
	for _, file := range files {
		queries := queriesOf(t, file)
		if len(queries) < 15 {
			t.Errorf("%s: only %d queries were found", file, len(queries))
		}
		for _, q := range queries {
			for _, fault := range q.faultsOf(have) {
				t.Errorf("%s: %s: no %s", filepath.Base(file), q.panel, fault)
			}
			expr := strings.ReplaceAll(q.expr, "$__rate_interval", "1m")
			rules += fmt.Sprintf("  - record: x\n    labels: {q: %q}\n    expr: %q\n", q.panel+q.legend, expr)
		}
	}
	for _, a := range harness.Alerts(t) {
		for _, fault := range (query{expr: a.Expr}).faultsOf(have) {
			t.Errorf("alert %s: no %s", a.Name, fault)
		}
	}
	if f := (query{expr: `redis_commands_total{nosuch="x"} + cached_nosuch`}).faultsOf(have); len(f) != 2 {
		t.Errorf("a wrong query has the faults %q", f)
	}
	file := filepath.Join(t.TempDir(), "queries.yml")
	if err := os.WriteFile(file, []byte(rules), 0o600); err != nil {
		t.Fatal(err)
	}
	if said, ok := harness.Promtool(t, "", "check", "rules", "--lint=none", file); !ok {
		t.Error(said)
	}
}
