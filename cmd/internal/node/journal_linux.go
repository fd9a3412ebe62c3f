package node

import (
	"fmt"
	"io"
	"os"
	"syscall"
)

// isJournal reports whether out is connected to the systemd journal. A process with redirected output
// still inherits JOURNAL_STREAM, so the device and inode in that variable must match.
func isJournal(out io.Writer) bool {
	f, ok := out.(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	if err != nil {
		return false
	}
	st := info.Sys().(*syscall.Stat_t)
	return os.Getenv("JOURNAL_STREAM") == fmt.Sprintf("%d:%d", st.Dev, st.Ino)
}
