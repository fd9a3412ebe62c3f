package config

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
)

// TestPlacesThatCannotBeWrittenAreTold uses folders that are missing, and files in their
// place: root may write in any other.
func TestPlacesThatCannotBeWrittenAreTold(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("paths have another form")
	}
	dir := t.TempDir()
	file := filepath.Join(dir, "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	missing := filepath.Join(dir, "missing")
	for _, tt := range []struct {
		args          []string
		fault, warned string
	}{
		{[]string{"--dir", missing, "--save", ""}, "", ""},                                      // nothing is kept there
		{[]string{"--dir", missing, "--appendonly", "yes", "--cluster-enabled", "yes"}, "", ""}, // it is made
		{[]string{"--dir", missing}, "", "create the directory"},
		{[]string{"--dir", file, "--appendonly", "yes"}, "set dir to another path", ""},
		{[]string{"--dir", file, "--join", "h"}, "the cluster metadata", ""},
		{[]string{"--logfile", file}, "", ""},
		{[]string{"--logfile", filepath.Join(missing, "log")}, "cannot write the log at", ""},
		{[]string{"--unixsocket", "@" + missing + "/s"}, "", ""},
		{[]string{"--unixsocket", filepath.Join(missing, "s")}, "the socket at " + missing, ""},
	} {
		c := fresh(t)
		if err := c.Load(tt.args, nil, nil); err != nil {
			t.Fatal(err)
		}
		faults, warnings := c.Unwritable()
		for _, got := range [][2]string{{faults.Error(), tt.fault}, {strings.Join(warnings, "\n"), tt.warned}} {
			if !strings.Contains(got[0], got[1]) || (got[0] == "") != (got[1] == "") {
				t.Errorf("%v: %q, want %q", tt.args, got[0], got[1])
			}
		}
	}
}

func TestWriteRemedyNamesReadWritePathsUnderSystemd(t *testing.T) {
	dir := t.TempDir()
	for supervised, want := range map[string]bool{"systemd": true, "no": false} {
		c := fresh(t)
		args := []string{"--supervised", supervised, "--dir", dir, "--appendonly", "yes", "--logfile", filepath.Join(dir, "log")}
		if err := c.Load(args, nil, nil); err != nil {
			t.Fatal(err)
		}
		for _, o := range c.view().outputs() {
			for _, err := range []error{syscall.EROFS, os.ErrPermission} {
				if got := c.view().writeRemedy(o, err); o.path != "" && strings.Contains(got, "ReadWritePaths="+dir+" ") != want {
					t.Errorf("supervised %s, %s, %v: the remedy is %q", supervised, o.setting, err, got)
				}
			}
		}
	}
}
