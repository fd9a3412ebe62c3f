package cli

import (
	"strings"
	"testing"
)

func TestDoctorJudgesProtectedDataAndRules(t *testing.T) {
	unused := []prefix{{Name: "cache:", Policy: "allkeys-lru"}}
	for name, c := range map[string]struct {
		state protection
		want  string
		warns bool
	}{
		"new cluster":    {protection{complete: true, rules: unused, bytes: 500, keys: 5}, `"cache:" matches no key yet`, false},
		"wrong prefix":   {protection{complete: true, rules: unused, bytes: 1 << 20, keys: 5000}, `"cache:" matches no key, while`, true},
		"wrong database": {protection{complete: true, rules: []prefix{{Name: "(db1)", Policy: "allkeys-lru"}}, bytes: 1 << 30}, "database 1 matches no key,", true},
		"missing node":   {protection{rules: unused, bytes: 1 << 30, ratio: 0.5}, "50 %", false},
		"cleared cache":  {protection{complete: true, rules: []prefix{{Name: "c", Policy: "allkeys-lru", HasReads: true}}, bytes: 1 << 30, ratio: 0.69}, "69 %", false},
		"empty queue":    {protection{complete: true, rules: []prefix{{Name: "q", Policy: "noeviction"}}, bytes: 1 << 30}, `"q" matches no key yet`, false},
		"displaced":      {protection{bytes: 1 << 30, ratio: 0.6, tooSmall: true}, "have displaced the cache. Writes fail with OOM when they fill it. Largest", true},
		"small cache":    {protection{bytes: 1 << 30, ratio: 0.4, tooSmall: true}, "40 %", false},
		"nearly full":    {protection{bytes: 1 << 30, ratio: 0.71}, "fill it. Largest", true},
	} {
		var d diagnosis
		var out strings.Builder
		d.protectedData(&c.state, func() string { return ". Largest" })
		if err := d.writeTable(&out, style{}); err != nil || !strings.Contains(out.String(), c.want) || (d.exit() != nil) != c.warns {
			t.Errorf("%s: want %q and a warning: %v, got:\n%s", name, c.want, c.warns, &out)
		}
	}
}
