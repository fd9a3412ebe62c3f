// Package geodns runs gdnsd with the configuration in deploy/gdnsd, and resolves the site's name through it.
//
// Each region has a load balancer with its own loopback address. gdnsd returns the address of the healthy region that
// is nearest to the visitor's network. A real visitor's resolver sends that network in the EDNS Client Subnet option,
// and so does Lookup.
package geodns

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"

	"github.com/cachedserver/cached/deploy/gdnsd"
)

// Name is the site's host name.
const Name = "www.darkroom.example"

// The ports in the configuration.
const dnsPort, sitePort = "7453", "7400"

// Address returns the address of a region's load balancer.
func Address(region int) netip.Addr { return netip.AddrFrom4([4]byte{127, 0, 0, byte(10 + region)}) }

// Network returns the network of the visitors who are nearest to region 1 or 2.
func Network(region int) netip.Prefix {
	return netip.MustParsePrefix([]string{"198.51.100.0/24", "203.0.113.0/24"}[region-1])
}

// ErrMissing means that gdnsd cannot run on this machine.
var ErrMissing = errors.New("cannot start GeoDNS")

// Program returns the path of gdnsd.
func Program() (string, error) {
	if runtime.GOOS != "linux" {
		return "", fmt.Errorf("%w: apptier supports this only on Linux", ErrMissing)
	}
	for _, name := range []string{"gdnsd", "/usr/sbin/gdnsd"} { // only root has sbin in its PATH
		if path, err := exec.LookPath(name); err == nil {
			return path, nil
		}
	}
	return "", fmt.Errorf("%w: no gdnsd binary in PATH or /usr/sbin. Install gdnsd (Debian package gdnsd)", ErrMissing)
}

// Configure writes the configuration to dir, with the given ports.
func Configure(dir string, dns, site int) error {
	ports := strings.NewReplacer(dnsPort, strconv.Itoa(dns), sitePort, strconv.Itoa(site))
	return fs.WalkDir(gdnsd.Files, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() {
			return os.MkdirAll(filepath.Join(dir, name), 0o700)
		}

		text, err := gdnsd.Files.ReadFile(name)
		if err != nil {
			return err
		}
		return os.WriteFile(filepath.Join(dir, name), []byte(ports.Replace(string(text))), 0o600)
	})
}

// Run runs gdnsd with the configuration in dir, until ctx ends or this process dies.
func Run(ctx context.Context, dir string, out io.Writer) error {
	program, err := Program()
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, program, "-c", ".", "start")
	cmd.Dir, cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = dir, out, out, dieWithThread()
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }

	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if err := cmd.Run(); ctx.Err() == nil {
		return fmt.Errorf("gdnsd stopped unexpectedly: %v", err)
	}
	return nil
}
