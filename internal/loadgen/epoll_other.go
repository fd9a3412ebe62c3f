//go:build !linux

package loadgen

import (
	"net"
	"time"
)

func (d *Driver) run(conns []net.Conn) error { return d.runGoroutines(conns) }

func sleep(d time.Duration) { time.Sleep(d) }
