package diskspace

import "golang.org/x/sys/unix"

// Free is what this user may still write below a folder.
func Free(folder string) (bytes int64, known bool) {
	var s unix.Statfs_t
	if unix.Statfs(folder, &s) != nil {
		return 0, false
	}
	return int64(s.Bavail) * int64(s.Bsize), true //nolint:unconvert // Bsize has another type on other processors
}
