package process

import (
	"fmt"
	"os"
	"time"
)

// RunQueueWait returns the total time for which the process's threads were runnable but not running.
// The total drops when a thread exits. It is 0 on systems other than Linux.
func RunQueueWait() (total time.Duration) {
	const dir = "/proc/self/task/"
	threads, _ := os.ReadDir(dir)
	for _, thread := range threads {
		text, _ := os.ReadFile(dir + thread.Name() + "/schedstat") // the thread may have exited
		var ran, waited int64
		if _, err := fmt.Sscan(string(text), &ran, &waited); err == nil {
			total += time.Duration(waited)
		}
	}
	return total
}
