package node

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"runtime/debug"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// trimEvery is how often the pages of the program are given back. Touching again
// what is in use costs some hundred faults of less than a microsecond.
const trimEvery = 20 * time.Second

// piece is how much of the program comes back at most when one page of it is needed.
// The kernel maps sixteen pages around each that is touched, so that of code and of the
// tables which Go's collector looks into one megabyte in use came back as six. It stays
// within a mapping, though, so the program's mappings are cut into pieces. That costs
// the kernel 200 bytes each, some 600 KB for this program.
var piece = uintptr(max(8<<10, os.Getpagesize()))

// keepTrim gives back, now and then, the pages of the program's own file that were
// needed once: tables of initialisers, flags, usage texts, and what lay beside. They are
// clean copies of the file, and what is needed again comes back from the page cache by
// itself. It takes a node with 8 MB of data from 23 to 16 MB of resident memory.
//
// The pages are also released on each receive from requests, and when ready is closed. At that
// point the garbage of the startup is returned to the system too.
//
// A program that the loader moved holds pages it wrote addresses into, which
// must not be lost; such a one is left alone.
func keepTrim(logger *slog.Logger, ready, requests <-chan struct{}) (stop func(context.Context) error) {
	quit, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		next := time.NewTicker(trimEvery)
		defer next.Stop()
		parts, err := programParts()
		for _, p := range parts {
			err = errors.Join(err, p.cut())
		}
		for {
			for _, p := range parts {
				err = errors.Join(err, p.giveBack())
			}
			if err != nil {
				logger.Debug("cannot release unused pages of the server executable from memory", "err", err)
				return
			}
			select {
			case <-quit:
				return
			case <-next.C:
			case <-ready:
				ready = nil
				debug.FreeOSMemory()
			case <-requests:
			}
		}
	}()
	return func(context.Context) error { close(quit); <-done; return nil }
}

// part is a range of addresses where the program's file is mapped, to be read only.
type part struct{ from, to uintptr }

// programParts finds where this program lies.
func programParts() ([]part, error) {
	exe, err := os.Executable()
	if err != nil {
		return nil, err
	}
	if fixed, err := hasFixedAddress("/proc/self/exe"); !fixed {
		return nil, err
	}
	f, err := os.Open("/proc/self/maps")
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return partsIn(f, exe), nil
}

// hasFixedAddress reports whether an ELF file is loaded without relocation. The address depends on the architecture.
func hasFixedAddress(path string) (bool, error) {
	const typeOffset, typeExec = 16, 2 // e_type and ET_EXEC
	f, err := os.Open(path)
	if err != nil {
		return false, err
	}
	defer f.Close()
	var field [2]byte
	_, err = f.ReadAt(field[:], typeOffset)
	return binary.NativeEndian.Uint16(field[:]) == typeExec, err
}

func partsIn(maps io.Reader, exe string) (parts []part) {
	for s := bufio.NewScanner(maps); s.Scan(); {
		var p part
		var rights string
		n, _ := fmt.Sscanf(s.Text(), "%x-%x %s", &p.from, &p.to, &rights)
		if n != 3 {
			return nil
		}
		if strings.HasSuffix(s.Text(), exe) && !strings.Contains(rights, "w") {
			parts = append(parts, p)
		}
	}
	return parts
}

func (p part) giveBack() error { return advise(p, unix.MADV_DONTNEED) }

// cut makes pieces of it: neighbours that differ in a flag are mappings of their own. The
// flag says what a core dump leaves out, and of a program's file it holds nothing anyway
// but the first page, which stays in.
func (p part) cut() (err error) {
	for at := p.from + piece; at < p.to && err == nil; at += 2 * piece {
		err = advise(part{at, min(at+piece, p.to)}, unix.MADV_DONTDUMP)
	}
	return err
}

func advise(p part, how uintptr) error {
	if _, _, e := syscall.Syscall(syscall.SYS_MADVISE, p.from, p.to-p.from, how); e != 0 {
		return e
	}
	return nil
}
