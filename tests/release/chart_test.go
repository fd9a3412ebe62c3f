package release

import (
	"encoding/base64"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/suite"
	"github.com/cachedserver/cached/tests/internal/testcluster"
)

// helmTemplate renders the chart with the given values file. It uses the helm on the PATH, or
// the one that make peers installs.
func helmTemplate(t *testing.T, values string, flags ...string) (string, error) {
	t.Helper()
	return helmTemplateOf(t, filepath.Join(root, "deploy/helm/cached"), values, flags...)
}

func helmTemplateOf(t *testing.T, dir, values string, flags ...string) (string, error) {
	t.Helper()
	helm, err := exec.LookPath("helm")
	if err != nil {
		cache, _ := os.UserCacheDir() // without it, the lookup fails
		helm, err = exec.LookPath(filepath.Join(cache, "cached-peers/kubernetes-helm/bin/helm"))
	}
	if err != nil {
		if os.Getenv("CI") != "" {
			t.Fatal("helm is missing: ", err)
		}
		t.Skip("helm is missing: make peers installs it if micromamba is available")
	}
	cmd := exec.Command(helm, append([]string{"template", "cached", dir, "--values", "-"}, flags...)...)
	cmd.Stdin = strings.NewReader(values)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// chart holds parts of the rendered manifests.
type chart struct {
	args        []string
	password    string
	podTemplate string // Kubernetes restarts the pods when it changes
}

func renderChart(t *testing.T, values string, flags ...string) chart {
	t.Helper()
	manifests, err := helmTemplate(t, values, flags...)
	if err != nil {
		t.Fatalf("helm template: %v\n%s", err, manifests)
	}
	find := func(pattern string) string {
		m := regexp.MustCompile(pattern).FindStringSubmatch(manifests)
		if m == nil {
			t.Fatalf("no match for %s in:\n%s", pattern, manifests)
		}
		return m[1]
	}
	password, err := base64.StdEncoding.DecodeString(find(`\n  password: "(.*)"`))
	if err != nil {
		t.Fatal(err)
	}
	c := chart{password: string(password), podTemplate: find(`\n  template:\n((?:    .*\n)+)`)}
	expect := find(`\n  expect: "(.*)"`)
	for line := range strings.Lines(find(` args:\n((?: +- .*\n)+)`)) {
		arg := strings.TrimPrefix(strings.TrimSpace(line), "- ")
		if unquoted, err := strconv.Unquote(arg); err == nil {
			arg = unquoted
		}
		c.args = append(c.args, strings.ReplaceAll(arg, "$(BOOTSTRAP_EXPECT)", expect))
	}
	return c
}

// command returns a pod's command line, with local replacements for its address, its volume
// and the headless Service.
func (c chart) command(n *testcluster.Node, join string) []string {
	host := n.Endpoint().Host
	local := strings.NewReplacer("0.0.0.0 -::", host, "=/data", "="+n.Dir(), "=cached-nodes", "="+join,
		"$(POD_NAME)", n.ID, "$(POD_IP)", host, "$(ZONE)", "")
	argv := []string{"env", "CACHED_REQUIREPASS=" + c.password, "CACHED_PASSWORD=" + c.password, n.Binary}
	for _, arg := range c.args {
		argv = append(argv, local.Replace(arg))
	}
	return argv
}

func TestRenderedChartStartsACluster(t *testing.T) {
	suite.Long(t)
	page, err := os.ReadFile(filepath.Join(root, "deploy/README.md"))
	if err != nil {
		t.Fatal(err)
	}
	_, installFlags, _ := strings.Cut(string(page), "`helm install cache deploy/helm/cached")
	installFlags, _, _ = strings.Cut(installFlags, "`")
	rendered := renderChart(t, `
auth: {password: 123456789}
settings:
  appendonly: yes
  appendfsync: no
  maxmemory: 536870912
  slowlog-log-slower-than: -1
  slowlog-max-len: 0
  tls-auth-clients-user: off
  latency-tracking-info-percentiles: [50, 99.9]
  save: ""
  timeout: null
`, strings.Fields(installFlags)...)
	c := testcluster.Prepare(t, testcluster.Options{Nodes: 3, Password: "123456789"})
	for _, n := range c.Nodes() {
		n.Wrap = func([]string) []string {
			return slices.Concat(rendered.command(n, testcluster.JoinList(c.Nodes())), n.Endpoint().Flags())
		}
		if err := n.Start(); err != nil {
			t.Fatal(err)
		}
	}
	if err := c.AwaitHealthy(testcluster.Timeout); err != nil {
		t.Fatal(err)
	}
	if partitions, err := c.Node(0).Partitions(); len(partitions) != 1 {
		t.Errorf("the install example creates %d partitions, want 1: %v", len(partitions), err)
	}
	for name, want := range map[string]string{
		"appendonly": "yes", "appendfsync": "no", "maxmemory": "536870912", "slowlog-log-slower-than": "-1",
		"slowlog-max-len": "0", "tls-auth-clients-user": "off", "latency-tracking-info-percentiles": "50 99.9", "partitions": "auto",
	} {
		if got, err := c.Node(0).Do("CONFIG", "GET", name); err != nil || fmt.Sprint(got) != "["+name+" "+want+"]" {
			t.Errorf("CONFIG GET %s = %v, %v; want %s", name, got, err, want)
		}
	}
}

func TestChartRestartsPodsWhenThePasswordChanges(t *testing.T) {
	suite.Long(t)
	installed := renderChart(t, "")
	if scaled := renderChart(t, "nodes: 6", "--set-string", "auth.password="+installed.password); scaled.podTemplate != installed.podTemplate {
		t.Error("scaling with the same password changes the pod template")
	}
	changed := renderChart(t, "", "--set", "auth.password=0")
	if changed.password != "0" {
		t.Errorf("password = %q, want 0", changed.password)
	}
	if changed.podTemplate == installed.podTemplate {
		t.Error("a new password does not change the pod template")
	}
}

func TestChartScalesWithoutChangingThePodTemplate(t *testing.T) {
	suite.Long(t)
	want := renderChart(t, "auth: {password: secret}").podTemplate
	for nodes, expect := range map[string]string{"1": "1", "2": "2", "6": "3"} {
		got := renderChart(t, "auth: {password: secret}", "--set", "nodes="+nodes)
		if got.podTemplate != want {
			t.Errorf("nodes=%s changes the pod template", nodes)
		}
		if !slices.Contains(got.args, "--bootstrap-expect="+expect) {
			t.Errorf("nodes=%s: the arguments are %q, want bootstrap-expect %s", nodes, got.args, expect)
		}
	}
}

func TestChartLetsAStoppingPodStayWhileItIsNeeded(t *testing.T) {
	suite.Long(t)
	pod := renderChart(t, "").podTemplate
	if strings.Contains(pod, "--drain-timeout") || !strings.Contains(pod, "CACHED_DRAIN_KEEP_QUORUM") || !strings.Contains(pod, "terminationGracePeriodSeconds: 3600\n") {
		t.Errorf("want drain-keep-quorum, no drain-timeout and a grace period of an hour:\n%s", pod)
	}
}

func TestChartGracePeriodCoversAnExplicitDrainTimeout(t *testing.T) {
	suite.Long(t)
	for values, drain := range map[string]int{
		"drainSeconds: 0":                0,
		"settings: {drain-timeout: 15m}": 900,
	} {
		got := renderChart(t, values, "--kube-version", "1.30.0")
		if !slices.Contains(got.args, fmt.Sprint("--drain-timeout=", drain)) || !strings.Contains(got.podTemplate, fmt.Sprintln("terminationGracePeriodSeconds:", drain+35)) {
			t.Errorf("%q: want a drain-timeout of %d s and a grace period that is 35 s longer:\n%s", values, drain, got.podTemplate)
		}
	}
}

func TestChartUsesTheSleepHookOnlyWhereItExists(t *testing.T) {
	suite.Long(t)
	for version, want := range map[string]bool{"1.27.0": false, "1.29.9": false, "1.30.0-eks-1": true} {
		if got := strings.Contains(renderChart(t, "", "--kube-version", version).podTemplate, "preStop"); got != want {
			t.Errorf("Kubernetes %s: the pod has a preStop hook: %t, want %t", version, got, want)
		}
	}
}

func TestChartRefusesValuesThatYAMLHasAltered(t *testing.T) {
	suite.Long(t)
	for _, values := range []string{"auth: {password: on}", "auth: {password: 1.50}", "auth: {password: 12345678901234567890123}"} {
		if out, err := helmTemplate(t, values); err == nil || !strings.Contains(out, "in quotes") {
			t.Errorf("%s: error %v, want a request for quotes in:\n%s", values, err, out)
		}
	}
}

func TestChartPodOptions(t *testing.T) {
	suite.Long(t)
	for _, tc := range []struct {
		values     string
		has, lacks []string
	}{
		{"", []string{"runAsUser: 65532", "fsGroup: 65532", "readOnlyRootFilesystem: true", "{name: tmp, mountPath: /tmp}", "{name: tmp, emptyDir: {}}"},
			[]string{"imagePullSecrets", "--tls", "--aclfile", "HTTPS", "--partitions"}},
		{"podSecurityContext: {runAsUser: null, runAsGroup: null, fsGroup: null}",
			[]string{"runAsNonRoot: true", "RuntimeDefault"}, []string{"runAsUser", "runAsGroup", "fsGroup:"}},
		{"{podSecurityContext: null, securityContext: null}", nil, []string{"securityContext"}},
		{"securityContext: {readOnlyRootFilesystem: false}", []string{"readOnlyRootFilesystem: false", "allowPrivilegeEscalation: false"}, nil},
		{"imagePullSecrets: [{name: login}]", []string{"imagePullSecrets:\n        - name: login"}, nil},
		{"{tls: {existingSecret: a, cluster: {existingSecret: b}}, acl: {existingSecret: c}, auth: {password: d}, settings: {http-tls: yes}}", []string{
			`{name: tls, secret: {secretName: "a"}}`, `{name: cluster-tls, secret: {secretName: "b"}}`, `{name: acl, secret: {secretName: "c"}}`,
			"mountPath: /etc/cached/tls,", "mountPath: /etc/cached/cluster-tls,", "mountPath: /etc/cached/acl,",
		}, []string{"port: http}"}},
	} {
		pod := renderChart(t, tc.values).podTemplate
		for _, text := range slices.Concat(tc.has, tc.lacks) {
			if want := slices.Contains(tc.has, text); strings.Contains(pod, text) != want {
				t.Errorf("with the values %q, the pod contains %q: %t, want %t\n%s", tc.values, text, !want, want, pod)
			}
		}
	}
}

// After helm upgrade --reuse-values, the values that chart 0.3.0 did not have are missing.
func TestChartAcceptsTheValuesOfAnOlderChart(t *testing.T) {
	suite.Long(t)
	want := renderChart(t, "auth: {password: secret}").podTemplate
	got := renderChart(t, "{auth: {password: secret}, acl: null, tls: null, imagePullSecrets: null, podSecurityContext: null, securityContext: null}").podTemplate
	if got != want {
		t.Errorf("the pod is\n%s\nwant\n%s", got, want)
	}
}

func TestChartRefusesIncompleteSecurityValues(t *testing.T) {
	suite.Long(t)
	for values, want := range map[string]string{"acl: {existingSecret: users}": "auth.password", "tls: {authClients: true}": "tls.existingSecret"} {
		if out, err := helmTemplate(t, values); err == nil || !strings.Contains(out, want) {
			t.Errorf("%s: error %v, want a request for %s in:\n%s", values, err, want, out)
		}
	}
}

func TestComposeLimitsTheMemoryOfEveryNode(t *testing.T) {
	text, err := os.ReadFile(filepath.Join(root, "deploy/docker/compose.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	shared, services, _ := strings.Cut(string(text), "\nservices:\n")
	if !strings.Contains(shared, "\n  mem_limit: ") || strings.Count(services, "<<: *node") != strings.Count(services, "hostname:") {
		t.Error("a node has no mem_limit, so its maxmemory is a share of the whole host")
	}
}

func TestChartPassesEvictDB(t *testing.T) {
	for value, want := range map[string]string{`1`: "1", `0`: "0", `[1, 2]`: "1,2", `"1,2"`: "1,2"} {
		if args := renderChart(t, "evictDb: "+value).args; !slices.Contains(args, "--evict-db="+want) {
			t.Errorf("evictDb: %s gives %q", value, args)
		}
	}
	if args := renderChart(t, "evictDb: null").args; strings.Contains(fmt.Sprint(args), "evict") {
		t.Errorf("without evictDb, the arguments are %q", args)
	}
}

func TestChartPassesEvictAsText(t *testing.T) {
	for value, want := range map[string]string{`none`: "none", `"cache:,page:"`: "cache:,page:", `["a:", "$(ZONE)#"]`: "a:,$$(ZONE)#"} {
		if args := renderChart(t, "evict: "+value).args; !slices.Contains(args, "--evict="+want) {
			t.Errorf("evict: %s gives %q", value, args)
		}
	}
	if args := renderChart(t, "evict: null").args; strings.Contains(fmt.Sprint(args), "evict") {
		t.Errorf("without evict, the arguments are %q", args)
	}
	for _, value := range []string{"no", "\n- cache:"} {
		if out, _ := helmTemplate(t, "evict: "+value); !strings.Contains(out, "put the prefixes in quotes") {
			t.Errorf("evict: %s was not refused:\n%s", value, out)
		}
	}
}
