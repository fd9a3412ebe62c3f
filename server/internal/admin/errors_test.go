package admin

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/cachedserver/cached/cluster"
)

func TestErrClusterDistinguishesUnsentFromUnconfirmed(t *testing.T) {
	for _, tt := range []struct {
		err       error
		code      string
		unchanged bool
	}{
		{cluster.ErrUnsent, "CLUSTERDOWN ", true},
		{fmt.Errorf("node n2: %w", cluster.ErrUnsent), "CLUSTERDOWN ", true},
		{cluster.ErrUnknown, "UNKNOWNOUTCOME ", false},
		{errors.Join(cluster.ErrUnsent, cluster.ErrUnknown), "UNKNOWNOUTCOME ", false},
	} {
		got := ErrCluster(tt.err).Error()
		if !strings.HasPrefix(got, tt.code) || strings.Contains(got, "Nothing was changed") != tt.unchanged {
			t.Errorf("ErrCluster(%q) = %q, want code %q and unchanged=%t", tt.err, got, tt.code, tt.unchanged)
		}
	}
}
