//go:build !unix

package persist

import "os"

// tryLock does nothing, because these systems are supported only for tests.
func tryLock(*os.File) error { return nil }
