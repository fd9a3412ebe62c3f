package platform

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cachedserver/cached/internal/test/peer"
	"github.com/cachedserver/cached/internal/test/suite"
)

const (
	apiServer  = "https://localhost:7443"
	kubeconfig = `
clusters: [{name: test, cluster: {server: "` + apiServer + `", certificate-authority: cert.pem}}]
users: [{name: test, user: {token: test}}]
contexts: [{name: test, context: {cluster: test, user: test}}]
current-context: test
`
)

// kubernetes is a control plane without a scheduler or kubelets.
type kubernetes struct {
	t    *testing.T
	http *http.Client
}

// startKubernetes starts the control plane on fixed ports, and points helm at it.
func startKubernetes(t *testing.T) kubernetes {
	dir := t.TempDir()
	t.Setenv("PATH", peersPath(t, "kubernetes/bin")+":"+os.Getenv("PATH"))
	t.Setenv("KUBECONFIG", filepath.Join(dir, "kubeconfig"))
	t.Setenv("KUBECACHEDIR", filepath.Join(dir, "cache"))
	sh(t, `cd "$1"; echo "$2" >kubeconfig; echo test,admin,1,system:masters >tokens`, dir, kubeconfig)
	roots, _ := peer.Authority(t, dir)
	k := kubernetes{t, &http.Client{Timeout: timeout, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}}}

	start := func(program, args string) {
		var log strings.Builder
		cmd := exec.CommandContext(t.Context(), program, strings.Fields(args)...)
		cmd.Dir, cmd.Stderr = dir, &log
		if err := suite.EndWithParent(cmd).Start(); err != nil {
			t.Fatalf("%v; run make platform-tools", err)
		}
		t.Cleanup(func() {
			if err := cmd.Wait(); t.Failed() {
				t.Logf("%s: %v\n%s", program, err, log.String()[max(0, log.Len()-2000):])
			}
		})
	}
	start("etcd", "")
	start("kube-apiserver", `--etcd-servers http://127.0.0.1:2379 --bind-address 127.0.0.1 --secure-port 7443
		--advertise-address 127.0.0.1 --endpoint-reconciler-type none --service-cluster-ip-range 192.0.2.0/24
		--tls-cert-file cert.pem --tls-private-key-file key.pem --token-auth-file tokens --disable-admission-plugins ServiceAccount
		--service-account-issuer test --service-account-key-file cert.pem --service-account-signing-key-file key.pem`)
	await(t, func() error { return k.call("GET", "/api/v1/namespaces/default", "", nil) })
	start("kube-controller-manager", "--kubeconfig kubeconfig --controllers statefulset --leader-elect=false --secure-port 0")
	return k
}

// call sends a request to the API server, and decodes the response into result unless that is nil.
func (k kubernetes) call(method, path, body string, result any) error {
	req, err := http.NewRequest(method, apiServer+path, strings.NewReader(body))
	check(k.t, err)
	req.Header.Set("Authorization", "Bearer test")
	if method == "PATCH" {
		req.Header.Set("Content-Type", "application/merge-patch+json")
	}
	resp, err := k.http.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if resp.StatusCode >= 300 {
		return fmt.Errorf("%s %s: %s", method, path, text)
	}
	if err != nil || result == nil {
		return err
	}
	return json.Unmarshal(text, result)
}
