package node

import (
	"bufio"
	"debug/elf"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

// mapped maps a file of a megabyte, read through once, as a program's is.
func mapped(t *testing.T) ([]byte, part) {
	path := filepath.Join(t.TempDir(), "program")
	if err := os.WriteFile(path, []byte(strings.Repeat("cached..", 128<<10)), 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	b, err := unix.Mmap(int(f.Fd()), 0, 1<<20, unix.PROT_READ, unix.MAP_PRIVATE)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := unix.Munmap(b); err != nil {
			t.Error(err)
		}
	})
	from := uintptr(unsafe.Pointer(&b[0]))
	return b, part{from, from + uintptr(len(b))}
}

// resident is how much of a part is in memory.
func resident(t *testing.T, p part) (sum int) {
	f, err := os.Open("/proc/self/smaps")
	if err != nil {
		t.Skip(err)
	}
	defer f.Close()
	inside := false
	for s := bufio.NewScanner(f); s.Scan(); {
		var from, to uintptr
		var kib int
		if n, _ := fmt.Sscanf(s.Text(), "%x-%x ", &from, &to); n == 2 {
			inside = from >= p.from && to <= p.to
		} else if n, _ := fmt.Sscanf(s.Text(), "Rss: %d kB", &kib); n == 1 && inside {
			sum += kib << 10
		}
	}
	return sum
}

func TestOnePieceComesBackForOnePage(t *testing.T) {
	b, p := mapped(t)
	if err := p.cut(); err != nil {
		t.Fatal(err)
	}
	for i := range b {
		if b[i] != "cached.."[i%8] {
			t.Fatalf("byte %d is %q", i, b[i])
		}
	}
	if n := resident(t, p); n < 1<<20 {
		t.Skipf("the system tells %d bytes of a file read whole", n)
	}
	if err := p.giveBack(); err != nil {
		t.Fatal(err)
	}
	if n := resident(t, p); n != 0 {
		t.Errorf("%d bytes were not given back", n)
	}
	if b[300<<10] != 'c' {
		t.Error("what was given back came back as something else")
	}
	if n := resident(t, p); n > os.Getpagesize() {
		t.Errorf("%d bytes came back for one page", n)
	}
}

func TestPartsAreTheProgramsOwn(t *testing.T) {
	const maps = `00400000-00d1d000 r-xp 00000000 fe:00 1 /bin/cached
00d1d000-016e8000 r--p 0091d000 fe:00 1 /bin/cached
016e8000-017d0000 rw-p 012e8000 fe:00 1 /bin/cached
7f0000000000-7f0000001000 r-xp 00000000 fe:00 2 /lib/libnss_dns.so.2
`
	got := partsIn(strings.NewReader(maps), "/bin/cached")
	if fmt.Sprintf("%x", got) != "[{400000 d1d000} {d1d000 16e8000}]" {
		t.Errorf("%x", got)
	}
	if got := partsIn(strings.NewReader(strings.ReplaceAll(maps, "00400000-", "00010000-")), "/bin/cached"); len(got) != 2 {
		t.Errorf("%x at the load address of arm64", got)
	}
}

func TestOnlyTheCodeOfTheCLibraryIsReleased(t *testing.T) {
	const maps = `1000-2000 r-xp 00026000 fe:00 2 /lib/libc.so.6
2000-3000 r--p 001ce000 fe:00 2 /lib/libc.so.6
3000-4000 rw-p 001d2000 fe:00 2 /lib/libc.so.6
4000-5000 r-xp 00000000 00:00 0 [vdso]
5000-6000 r-xp 00001000 fe:00 3 /lib/ld-linux-x86-64.so.2
`
	const want = "[{1000 2000} {5000 6000}]"
	if got := fmt.Sprintf("%x", partsIn(strings.NewReader(maps), "/bin/cached")); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestRelocatedExecutablesAreNotTrimmed(t *testing.T) {
	for kind, want := range map[elf.Type]bool{elf.ET_EXEC: true, elf.ET_DYN: false} {
		path := filepath.Join(t.TempDir(), "cached")
		header, _ := binary.Append(nil, binary.NativeEndian, elf.Header64{Type: uint16(kind)})
		if err := os.WriteFile(path, header, 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := hasFixedAddress(path); got != want || err != nil {
			t.Errorf("%s: got %t, %v", kind, got, err)
		}
	}
}
