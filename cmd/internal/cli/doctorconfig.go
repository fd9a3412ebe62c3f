package cli

import (
	"errors"
	"slices"
	"strings"

	"github.com/cachedserver/cached/internal/diskspace"
	"github.com/cachedserver/cached/internal/retention"
	"github.com/cachedserver/cached/server/config"
)

// configuration has the settings of a running node read anew, which tells all that a start would warn of.
func (d *diagnosis) configuration(settings origins, info map[string]string) {
	const about = "configuration"
	c := config.New()
	from := map[string]string{}
	var environ []string
	for _, o := range settings {
		name := "CACHED_" + strings.ToUpper(strings.ReplaceAll(o.Name, "-", "_"))
		from[name] = o.From
		if !o.Changed() && o.Name != "maxmemory-policy" || slices.Contains(unread, o.Name) { // evict changes that default
			continue
		}
		if o.Name == "user" { // there are users, so somebody may have a password
			name, o.Value = "CACHED_REQUIREPASS", "set"
		}
		environ = append(environ, name+"="+o.Value)
	}
	var faults config.Faults
	errors.As(c.Load(nil, environ, nil), &faults)
	whence := func(text string) string { // says where the setting came from, not how it came here
		name, rest, _ := strings.Cut(text, ": ")
		if real, ok := from[name]; ok {
			return real + ": " + rest
		}
		return text
	}
	for _, f := range faults {
		remedy := f.Remedy
		f.Remedy = ""
		d.warn(about, remedy, "%s", whence(f.Error()))
	}
	warnings := c.Warnings()
	for _, w := range warnings {
		if !strings.HasPrefix(w, "maxmemory ") || isHere(info) { // of this machine's memory
			d.warn(about, "", "%s", whence(w))
		}
	}
	switch limit, overhead := number(info["maxmemory"]), number(info["used_memory"])-number(info["used_memory_dataset"]); {
	case limit == 0:
		d.warn(about, "set maxmemory, for example to 75% of the machine's memory", "maxmemory is 0: the node can grow until it is OOM-killed")
	case overhead >= limit:
		d.warn(about, "raise maxmemory; a number without a unit means bytes", "maxmemory is %s, which leaves no room for keys: the node uses %s without them", size(limit), size(overhead))
	}
	d.disk(settings, info)
	d.data(c, settings, info)
	const diskRemedy = "check the node's log for the cause; the disk may be full or the --dir directory may not be writable"
	defaultSave := slices.ContainsFunc(settings, func(o config.Origin) bool { return o.Name == "save" && o.From == "default" })
	switch unsaved := info["rdb_last_bgsave_status"] == "err"; {
	case unsaved && !defaultSave || info["aof_last_write_status"] == "err":
		d.problem(about, diskRemedy, "the last write of a snapshot or the append-only log failed")
	case unsaved:
		d.warn(about, diskRemedy, "the last snapshot failed, so a restart would lose recent keys")
	}
	if len(faults)+len(warnings) == 0 {
		d.ok(about, "the settings are valid")
	}
}

// disk compares what is free with what a snapshot or a rewritten log of all keys would take, beside the
// old one.
func (d *diagnosis) disk(settings origins, info map[string]string) {
	value := map[string]string{}
	for _, o := range settings {
		value[o.Name] = o.Value
	}
	if !isHere(info) || value["save"] == "" && value["appendonly"] != "yes" {
		return
	}
	if info[retention.CacheField] != "" && value["appendonly"] == "yes" { // diskSpace checks the durable data alone
		return
	}
	free, known := diskspace.Free(value["dir"])
	switch need := number(info["used_memory"]) + number(info["cached_compression_saved_bytes"]); {
	case !known:
	case free < need:
		d.problem("machine", "free up disk space, or set --dir to a directory on a larger disk", "disk: %s free in %s, but the dataset needs up to %s. The next snapshot or log may not fit", size(free), value["dir"], size(need))
	default:
		d.ok("machine", "disk: %s free in %s", size(free), value["dir"])
	}
}

// unread are settings whose values are not told, or not needed, to judge the others.
var unread = []string{"cluster-secret", "masterauth", "tls-key-file-pass", "tls-client-key-file-pass", "include", "loadmodule", "rename-command"}
