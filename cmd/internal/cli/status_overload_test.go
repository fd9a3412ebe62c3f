package cli

import (
	"strings"
	"testing"

	"github.com/cachedserver/cached/cmd/internal/overview"
)

func TestStandaloneStatusAndDoctorNameOverload(t *testing.T) {
	info := map[string]string{"cached_cpu_overloaded": "1", "cached_cpu_overload_source": "tls-handshakes"}
	if s := overview.NewStandalone("", info); s.State != "degraded" || !strings.Contains(s.Problems[0].What, "TLS handshakes") {
		t.Errorf("the status is %+v", s)
	}
	var d diagnosis
	d.standalone(info)
	if f := d.Findings[len(d.Findings)-1]; f.Level != levelWarning || !strings.Contains(f.What, "TLS handshakes") {
		t.Errorf("doctor reports %+v", d.Findings)
	}
}
