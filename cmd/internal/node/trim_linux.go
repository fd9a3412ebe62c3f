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
	"path/filepath"
	"runtime/debug"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// trimEvery is how often the pages of the program are given back. Touching again
// what is in use costs some hundred faults of less than a microsecond.
const trimEvery = 20 * time.Second

// piece is the size of the mappings into which the binary is divided. On a page fault, the kernel also maps the
// neighbouring pages of the same mapping, so only mappings of one page keep RSS to the pages in use. Even two pages
// add 2 MiB to a busy cluster node. Each mapping costs the kernel about 200 bytes, or 1.5 MB for the whole binary.
var piece = uintptr(os.Getpagesize())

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
		if strings.HasSuffix(s.Text(), exe) && !strings.Contains(rights, "w") || rights == "r-xp" && isCLibrary(s.Text()) {
			parts = append(parts, p)
		}
	}
	return parts
}

// isCLibrary reports whether a line of /proc/self/maps names the C library or its loader, which a build with cgo
// maps and never unloads. Only their code may be released, because the loader has written to their read-only data.
func isCLibrary(line string) bool {
	name := filepath.Base(line)
	return strings.HasPrefix(name, "libc.so") || strings.HasPrefix(name, "ld-linux")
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
