package bench

import (
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/cachedserver/cached/internal/loadgen"
)

// processors are those that this process may use, by core: threads of one core share its
// units, so none may send while the other serves.
func processors() ([][]int, error) {
	var set unix.CPUSet
	if err := unix.SchedGetaffinity(0, &set); err != nil {
		return nil, os.NewSyscallError("sched_getaffinity", err)
	}
	var cores [][]int
	at := map[string]int{}
	for cpu, left := 0, set.Count(); left > 0; cpu++ {
		if !set.IsSet(cpu) {
			continue
		}
		left--
		core := siblings(cpu)
		i, known := at[core]
		if !known {
			i = len(cores)
			at[core], cores = i, append(cores, nil)
		}
		cores[i] = append(cores[i], cpu)
	}
	return cores, nil
}

// siblings names the core of a processor.
func siblings(cpu int) string {
	text, err := os.ReadFile(fmt.Sprintf("/sys/devices/system/cpu/cpu%d/topology/thread_siblings_list", cpu))
	if err != nil {
		return fmt.Sprint(cpu)
	}
	return strings.TrimSpace(string(text))
}

func pin(cpus []int) error { return loadgen.PinThread(cpus) }
