package network

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestKernelHoldsLittleOutputForAStalledReader(t *testing.T) {
	w := start(t, Options{Loops: 1, Limits: DefaultLimits()})
	c := w.dial()
	defer c.Close()
	c.send("FILL %d\r\n", 6<<20)
	w.eventually("the command is served", func() bool { return w.toy.served.Load() == 1 })
	unsent := make(chan int)
	var served *Conn
	w.srv.Each(func(c *Conn) { served = c })
	served.Post(func(c *Conn) {
		n, _ := unix.IoctlGetInt(int(c.fd), unix.SIOCOUTQNSD)
		unsent <- n
	})
	if n := <-unsent; n > 3*maxUnsent { // the kernel checks the limit once per segment
		t.Errorf("the socket holds %d unsent bytes", n)
	}
}
