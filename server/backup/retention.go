package backup

import (
	"cmp"
	"strings"

	"github.com/cachedserver/cached/internal/retention"
)

// RetentionWithRules returns Retention, completed with the prefix rules.
func (s *Shared) RetentionWithRules() retention.Settings {
	r := s.Retention
	r.Policy = cmp.Or(r.Policy, strings.ToLower(s.Settings["maxmemory-policy"]))
	for _, p := range s.Prefixes {
		_, policy, _ := strings.Cut(p.Said, "POLICY ")
		policy, _, _ = strings.Cut(policy, " ")
		r.Rules = append(r.Rules, retention.Rule{Prefix: string(p.Name), Policy: policy, HasQuota: strings.Contains(p.Said, "QUOTA ")})
	}
	return r
}
