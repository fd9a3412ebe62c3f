package config

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// ClusterFolder begins the name of the folder in dir where a node of a cluster keeps who it is;
// its port ends it.
const ClusterFolder = "cluster-"

// output is a file that the process is to write.
type output struct {
	setting string // names it
	what    string
	path    string // "": nothing is written
	inPlace bool   // a file that is there is written to, else it is replaced
	mkdir   bool   // folders on the way to it are made if they are missing
	vital   bool   // the process does not start without it
}

// outputs are what the settings have the process write.
func (v view) outputs() []output {
	dir := v.string("dir")
	list := []output{
		{setting: "logfile", what: "the log", path: v.string("logfile"), inPlace: true, vital: true},
		{setting: "unixsocket", what: "the socket", path: v.string("unixsocket"), vital: true},
	}
	if v.bool("appendonly") {
		list = append(list, output{setting: "dir", what: "the append-only log",
			path: filepath.Join(dir, v.string("appenddirname"), "log"), mkdir: true, vital: true})
	}
	if port := v.basePort(); port > 0 && (v.bool("cluster-enabled") || v.string("join") != "") {
		list = append(list, output{setting: "dir", what: "the cluster metadata",
			path: filepath.Join(dir, ClusterFolder+strconv.FormatInt(port, 10), "node"), mkdir: true, vital: true})
	}
	if v.string("save") != "" && !slices.ContainsFunc(list, func(o output) bool { return o.setting == "dir" }) {
		list = append(list, output{setting: "dir", what: "snapshots", path: filepath.Join(dir, v.string("dbfilename"))})
	}
	return list
}

// Unwritable looks for files and folders that this user cannot write: faults are what the
// process cannot start without, warnings what it goes on without. Each has its remedy.
func (c *Config) Unwritable() (faults Faults, warnings []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	v := c.view()
	for _, o := range v.outputs() {
		place, err := o.unwritable()
		if o.path == "" || o.path[0] == '@' || err == nil { // Linux has sockets that are no files
			continue
		}
		f := v.fault(o.setting, fmt.Sprintf("cannot write %s at %s: %v", o.what, place, cause(err)), v.writeRemedy(o, err))
		f.Value = "" // the problem names the path
		if o.vital {
			faults = append(faults, f)
		} else {
			warnings = append(warnings, f.Error())
		}
	}
	return faults, warnings
}

// writeRemedy returns the fix for an output that cannot be written because of err.
func (v view) writeRemedy(o output, err error) string {
	var steps []string
	switch {
	case errors.Is(err, fs.ErrNotExist):
		steps = append(steps, "create the directory")
	case errors.Is(err, fs.ErrPermission):
		steps = append(steps, fmt.Sprintf("give user ID %d write permission", os.Geteuid()))
	}
	// The kernel reports a missing directory or permission first, even if the mount is also read-only.
	if v.underSystemd() && (len(steps) > 0 || errors.Is(err, syscall.EROFS)) {
		dir := filepath.Dir(o.path)
		if o.setting == "dir" {
			dir = v.string("dir")
		}
		if abs, err := filepath.Abs(dir); err == nil {
			dir = abs
		}
		steps = append(steps, "make sure that the systemd unit has ReadWritePaths="+dir+" (systemctl edit; the directory must exist)")
	}
	move := "set " + o.setting + " to another path"
	if len(steps) == 0 {
		return move
	}
	return strings.Join(steps, " and ") + ", or " + move
}

func (v view) underSystemd() bool {
	how := v.string("supervised")
	return how == "systemd" || how == "auto" && os.Getenv("NOTIFY_SOCKET") != ""
}

// unwritable is the file or folder that is in the way, and why; nil: none is.
func (o *output) unwritable() (place string, err error) {
	if info, err := os.Stat(o.path); err == nil && o.inPlace && !info.IsDir() {
		return o.path, accessible(o.path, false)
	}
	folder := filepath.Dir(o.path)
	for {
		err := writable(folder)
		if above := filepath.Dir(folder); o.mkdir && errors.Is(err, fs.ErrNotExist) && above != folder {
			folder = above
			continue
		}
		return folder, err
	}
}

// writable reports why this user could make no file in a folder.
func writable(folder string) error {
	if err := enterable(folder); err != nil {
		return err
	}
	return accessible(folder, true)
}
