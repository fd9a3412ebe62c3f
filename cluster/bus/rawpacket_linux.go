package bus

import (
	"encoding/binary"
	"net"
	"net/netip"
	"os"
	"strconv"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// rawPackets is a UDP socket that uses raw system calls, like rawSocket. An ordinary call wakes
// the runtime's monitor thread in an idle process, and that thread then polls fifty times.
type rawPackets struct {
	*net.UDPConn
	raw  syscall.RawConn
	ipv4 bool // the address family of the socket; an IPv6 socket may also carry IPv4
}

// packetConn returns the connection through which gossip uses a socket.
func packetConn(p net.PacketConn) net.PacketConn {
	udp, ok := p.(*net.UDPConn)
	if !ok {
		return p
	}
	raw, err := udp.SyscallConn()
	if err != nil {
		return p
	}
	return rawPackets{udp, raw, len(udp.LocalAddr().(*net.UDPAddr).IP) == net.IPv4len}
}

// ReadFrom implements net.PacketConn.
func (p rawPackets) ReadFrom(b []byte) (int, net.Addr, error) {
	var from unix.RawSockaddrInet6 // has room for either family
	var n uintptr
	var errno syscall.Errno
	err := p.raw.Read(func(fd uintptr) (done bool) {
		size := uint32(unix.SizeofSockaddrInet6)
		n, _, errno = unix.RawSyscall6(unix.SYS_RECVFROM, fd, uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)), unix.MSG_DONTWAIT,
			uintptr(unsafe.Pointer(&from)), uintptr(unsafe.Pointer(&size)))
		return errno != unix.EAGAIN
	})
	if err != nil {
		return 0, nil, err
	}
	if errno != 0 {
		return 0, nil, os.NewSyscallError("recvfrom", errno)
	}
	ip := netip.AddrFrom16(from.Addr)
	if from.Family == unix.AF_INET {
		ip = netip.AddrFrom4((*unix.RawSockaddrInet4)(unsafe.Pointer(&from)).Addr)
	} else if from.Scope_id != 0 {
		ip = ip.WithZone(strconv.FormatUint(uint64(from.Scope_id), 10))
	}
	return int(n), net.UDPAddrFromAddrPort(netip.AddrPortFrom(ip, networkOrder(from.Port))), nil
}

// WriteTo implements net.PacketConn. Package net handles unusual addresses, a full buffer and errors.
func (p rawPackets) WriteTo(b []byte, addr net.Addr) (int, error) {
	if to, ok := addr.(*net.UDPAddr); ok && p.trySend(b, to.AddrPort()) {
		return len(b), nil
	}
	return p.UDPConn.WriteTo(b, addr)
}

func (p rawPackets) trySend(b []byte, to netip.AddrPort) (sent bool) {
	var name unsafe.Pointer
	var size uintptr
	switch ip, port := to.Addr().Unmap(), networkOrder(to.Port()); {
	case !ip.IsValid() || ip.Zone() != "" || p.ipv4 && !ip.Is4():
		return false
	case p.ipv4:
		name, size = unsafe.Pointer(&unix.RawSockaddrInet4{Family: unix.AF_INET, Port: port, Addr: ip.As4()}), unix.SizeofSockaddrInet4
	default:
		name, size = unsafe.Pointer(&unix.RawSockaddrInet6{Family: unix.AF_INET6, Port: port, Addr: ip.As16()}), unix.SizeofSockaddrInet6
	}
	err := p.raw.Control(func(fd uintptr) {
		_, _, errno := unix.RawSyscall6(unix.SYS_SENDTO, fd, uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)), unix.MSG_DONTWAIT, uintptr(name), size)
		sent = errno == 0
	})
	return err == nil && sent
}

// networkOrder converts a port between the byte orders of the host and the network.
func networkOrder(port uint16) uint16 {
	return binary.BigEndian.Uint16(binary.NativeEndian.AppendUint16(nil, port))
}
