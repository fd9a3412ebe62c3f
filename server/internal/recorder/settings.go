package recorder

import (
	"fmt"
	"maps"
	"slices"

	"github.com/cachedserver/cached/server/activity"
	"github.com/cachedserver/cached/server/config"
)

// NoteSettings records the settings whose values differ from before.
func (r *Recorder) NoteSettings(by Caller, cause string, before map[string]string) {
	for _, name := range slices.Sorted(maps.Keys(before)) {
		if was, now := before[name], r.o.Config.String(name); was != now {
			text := cause + " changed " + name
			if !r.o.Config.Sensitive(name) {
				text += fmt.Sprintf(" from %q to %q", was, now)
			}
			r.NoteChange(by, activity.KindSetting, text, "")
		}
	}
}

// settingValues returns the value of every setting, also under its former names.
func (r *Recorder) settingValues() map[string]string {
	values := map[string]string{}
	for _, p := range r.o.Config.Get("*") {
		values[p.Name] = r.o.Config.String(p.Name)
	}
	return values
}

// noteReload records what a reload has changed, given the earlier results of settingValues and Config.Changed.
func (r *Recorder) noteReload(values map[string]string, customized []config.Pair) {
	before := map[string]string{}
	for _, p := range append(customized, r.o.Config.Changed()...) {
		if was, ok := values[p.Name]; ok {
			before[p.Name] = was
		}
	}
	r.NoteSettings(Caller{}, "a reload of the configuration file", before)
}

// WatchReload is called before the configuration file is reloaded. The result records the settings that have changed since.
func (r *Recorder) WatchReload() (done func()) {
	values, customized := r.settingValues(), r.o.Config.Changed()
	return func() { r.noteReload(values, customized) }
}
