package provision

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Settings maps the name of each setting that a node sets to its lines in a configuration file.
type Settings map[string]string

var (
	// ownSetting matches the settings that a node never takes from its peers.
	ownSetting = regexp.MustCompile(`bind|announce-|^(tls|cluster|cluster-replica|http|bus)-port$|^tls-(cert|key|ca-cert)-file|` +
		`^(node-id|zone|advertise|dir|join|bootstrap-expect|cluster-enabled|cluster-secret|partitions|colocate|replicaof)$`)
	// manualSetting matches the own settings for which cached init cannot choose a value.
	manualSetting = regexp.MustCompile(`^(zone|http-bind|bind-source-addr)$|announce-`)
	// inputSetting matches the settings that name files which a node reads.
	inputSetting = regexp.MustCompile(`-(key|cert)-(file|dir)$|^(aclfile|include)$`)
	// repeatedSetting matches the settings whose lines add up.
	repeatedSetting = regexp.MustCompile(`^(user|save|client-output-buffer-limit|rename-command|include)$`)
	plainValue      = regexp.MustCompile(`^[\w%./:*-]+$`)
	escapedByte     = regexp.MustCompile(`["\\\x00-\x1f]`)
)

// Set stores a value in the form that CONFIG SET accepts.
func (s Settings) Set(name, value string) { s[name] = settingLine(name, value) }

// settingLine returns a line of a configuration file, with the value quoted if necessary.
func settingLine(name, value string) string {
	if !plainValue.MatchString(value) {
		value = `"` + escapedByte.ReplaceAllStringFunc(value, func(c string) string { return fmt.Sprintf(`\x%02x`, c) }) + `"`
	}
	return name + " " + value + "\n"
}

// Get returns the value of a setting that has one line, without its quotes. It returns "" if the setting is absent.
func (s Settings) Get(name string) string {
	if s[name] == "" {
		return ""
	}
	value := strings.TrimSpace(s[name][len(name):])
	if plain, err := strconv.Unquote(value); err == nil {
		return plain
	}
	return strings.Trim(value, "'")
}

// settingOf returns the name of the setting on a line, or "" for a comment or an empty line.
func settingOf(line string) string {
	if words := strings.Fields(line); len(words) > 0 && words[0][0] != '#' {
		return strings.ToLower(words[0])
	}
	return ""
}

func parseSettings(text string) Settings {
	s := Settings{}
	for line := range strings.Lines(text) {
		if name := settingOf(line); repeatedSetting.MatchString(name) {
			s[name] += strings.TrimSpace(line) + "\n"
		} else if name != "" {
			s[name] = strings.TrimSpace(line) + "\n"
		}
	}
	return s
}

// applyTo returns a configuration file that has the comments and own settings of text, and otherwise exactly s.
func (s Settings) applyTo(text string) string {
	var b strings.Builder
	rest := maps.Clone(s)
	for line := range strings.Lines(text) {
		if name := settingOf(line); name == "" || ownSetting.MatchString(name) {
			b.WriteString(strings.TrimRight(line, "\r\n") + "\n")
		} else {
			b.WriteString(rest[name])
			delete(rest, name)
		}
	}
	if len(rest) > 0 {
		b.WriteString("\n# Copied from the other nodes.\n")
	}
	for _, name := range slices.Sorted(maps.Keys(rest)) {
		b.WriteString(rest[name])
	}
	return b.String()
}
