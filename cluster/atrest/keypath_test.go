package atrest

import (
	"strings"
	"testing"
)

func TestKeyGivenAsAPathIsNotPrinted(t *testing.T) {
	key := strings.Repeat("ab", keySize)
	if _, err := ReadKeys(key); err == nil || strings.Contains(err.Error(), key) {
		t.Error(err)
	}
}
