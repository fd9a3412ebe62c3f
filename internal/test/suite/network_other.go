//go:build !linux

package suite

import "testing"

// RunsOnNetwork skips the test: only Linux has namespaces of networks.
func RunsOnNetwork(t *testing.T, _ ...string) bool {
	t.Helper()
	t.Skip("only Linux can give a test a network of its own")
	return true
}
