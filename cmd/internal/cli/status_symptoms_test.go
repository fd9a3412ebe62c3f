package cli

import (
	"strings"
	"testing"

	"github.com/cachedserver/cached/cmd/internal/overview"
)

func TestStandaloneStatusAndDoctorReportSymptoms(t *testing.T) {
	for _, c := range []struct{ symptoms, state, want string }{
		{"none", "ok", ""},
		{"OOM=12.00", "degraded", "refused with OOM"},
		{"queues=1.00", "ok", "their jobs are lost"},
	} {
		info := map[string]string{"cached_client_symptoms": c.symptoms}
		var page strings.Builder
		s, d := overview.NewStandalone("", info), &diagnosis{}
		writeStandalone(&page, s, style{})
		if s.State != c.state || !strings.Contains(page.String(), c.want) {
			t.Errorf("%s: status is\n%s", c.symptoms, &page)
		}
		if d.standalone(info); (d.exit() != nil) != (c.want != "") || !strings.Contains(d.Findings[len(d.Findings)-1].What, c.want) {
			t.Errorf("%s: doctor found %+v", c.symptoms, d.Findings)
		}
	}
}
