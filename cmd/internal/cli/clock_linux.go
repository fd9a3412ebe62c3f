package cli

import "golang.org/x/sys/unix"

// clock asks the kernel whether something keeps its time.
func (d *diagnosis) clock() {
	const unsynchronised = 5 // TIME_ERROR
	state, err := unix.Adjtimex(&unix.Timex{})
	if err == nil && state == unsynchronised {
		d.warn("machine", "run chrony or systemd-timesyncd, because TTLs and clustering need an accurate clock", "clock: not synchronized")
		return
	}
	d.ok("machine", "clock: synchronized")
}
