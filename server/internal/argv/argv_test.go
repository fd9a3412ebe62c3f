package argv

import "testing"

func TestIsIgnoresOnlyASCIICase(t *testing.T) {
	for arg, want := range map[string]bool{"keys": true, "KeYs": true, "key": false, "\u212aeys": false} {
		if got := Is([]byte(arg), "KEYS"); got != want {
			t.Errorf("Is(%q, KEYS) = %v, want %v", arg, got, want)
		}
	}
}
