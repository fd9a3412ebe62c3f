package delaynet

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"runtime"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// delayingSwitch passes Ethernet frames between the links of a namespace, each a fixed time after
// it came. It does what netem does, which not every kernel has. TCP's acknowledgements are delayed, too.
//
// The frames wait in the receive buffer of one packet socket, where the kernel has noted when each came.
// They are in the order in which they are due, so one thread takes a frame, sleeps, and sends it.
type delayingSwitch struct {
	fd     int
	ports  []int // indexes of the interfaces
	delay  time.Duration
	closed atomic.Bool
	done   chan error
}

const (
	// offloadHeader is the size of a virtio_net_hdr. It stands before each frame, and says that its
	// checksum is not computed yet, or that it is several TCP segments.
	offloadHeader = 10
	largestFrame  = 128 << 10
	switchBuffer  = 64 << 20
)

// addressOnPort is the hardware address of the server on a port.
func addressOnPort(i int) net.HardwareAddr { return net.HardwareAddr{2, 0, 0, 0, 0, byte(i)} }

// newDelayingSwitch starts a switch in the namespace of this thread.
func newDelayingSwitch(ports []int, delay time.Duration) (*delayingSwitch, error) {
	allProtocols := binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, unix.ETH_P_ALL))
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC, int(allProtocols))
	if err != nil {
		return nil, os.NewSyscallError("socket", err)
	}
	if err := errors.Join(
		unix.SetsockoptInt(fd, unix.SOL_PACKET, unix.PACKET_VNET_HDR, 1),
		unix.SetsockoptInt(fd, unix.SOL_PACKET, unix.PACKET_IGNORE_OUTGOING, 1),
		unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_TIMESTAMPNS, 1),
		unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, switchBuffer),
		unix.SetsockoptTimeval(fd, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &unix.Timeval{Usec: 100_000}), // to see close
	); err != nil {
		return nil, errors.Join(os.NewSyscallError("setsockopt", err), unix.Close(fd))
	}
	s := &delayingSwitch{fd: fd, ports: ports, delay: delay, done: make(chan error, 1)}
	go func() { s.done <- s.run() }()
	return s, nil
}

func (s *delayingSwitch) run() error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	// A sleep may else end 50 us late, which is a quarter of the shortest delay.
	if err := unix.Prctl(unix.PR_SET_TIMERSLACK, 1, 0, 0, 0); err != nil {
		return os.NewSyscallError("prctl", err)
	}
	// A network does not wait for a processor. A container may forbid this priority.
	if unix.SchedSetAttr(0, &unix.SchedAttr{Policy: unix.SCHED_FIFO, Priority: 1, Flags: unix.SCHED_FLAG_RESET_ON_FORK}, 0) == nil {
		defer unix.SchedSetAttr(0, &unix.SchedAttr{Policy: unix.SCHED_NORMAL}, 0) //nolint:errcheck // a priority may always be lowered
	}
	frame, control := make([]byte, largestFrame), make([]byte, unix.CmsgSpace(int(unsafe.Sizeof(unix.Timespec{}))))
	for !s.closed.Load() {
		n, _, _, from, err := unix.Recvmsg(s.fd, frame, control, 0)
		if errors.Is(err, unix.EAGAIN) || errors.Is(err, unix.EINTR) {
			continue
		}
		if err != nil {
			return os.NewSyscallError("recvmsg", err)
		}
		came := (*unix.Timespec)(unsafe.Pointer(&control[unix.CmsgLen(0)]))
		sleepUntil(came.Nano() + s.delay.Nanoseconds())
		if err := s.forward(frame[:n], from.(*unix.SockaddrLinklayer)); err != nil {
			return err
		}
	}
	return nil
}

// sleepUntil sleeps on the clock of a socket's timestamps. The runtime's timers may be a millisecond late.
func sleepUntil(unixNano int64) {
	due := unix.NsecToTimespec(unixNano)
	for time.Now().UnixNano() < unixNano {
		_ = unix.ClockNanosleep(unix.CLOCK_REALTIME, unix.TIMER_ABSTIME, &due, nil) // interrupted: once more
	}
}

// forward sends a frame to the port of its destination; a broadcast or multicast to all other ports.
func (s *delayingSwitch) forward(frame []byte, from *unix.SockaddrLinklayer) error {
	destination := frame[offloadHeader:][:6]
	toAll := destination[0]&1 != 0
	for i, port := range s.ports {
		if port == from.Ifindex || !toAll && destination[5] != byte(i) {
			continue
		}
		if err := unix.Sendto(s.fd, frame, 0, &unix.SockaddrLinklayer{Ifindex: port, Protocol: from.Protocol}); err != nil {
			return os.NewSyscallError("sendto", err)
		}
	}
	return nil
}

// close ends the switch. It returns an error if it has lost frames.
func (s *delayingSwitch) close() error {
	s.closed.Store(true)
	failed := <-s.done
	stats, err := unix.GetsockoptTpacketStats(s.fd, unix.SOL_PACKET, unix.PACKET_STATISTICS)
	if err == nil && stats.Drops > 0 {
		err = fmt.Errorf("the switch has dropped %d of %d frames", stats.Drops, stats.Packets)
	}
	return errors.Join(failed, err, unix.Close(s.fd))
}
