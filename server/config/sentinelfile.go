package config

import (
	"cmp"
	"fmt"
	"strings"
)

const sentinelRemedy = "cached needs no Sentinel processes, because a node with sentinel-port answers Sentinel clients itself " +
	"(docs/develop/connecting.md#sentinel-clients)"

// sentinelFile is what a Redis Sentinel configuration says about its clients.
type sentinelFile struct {
	values  map[string]string // the first argument of each line that is not a sentinel directive
	masters []monitored
	logins  map[string]bool // names of the masters that have a password
	host    string          // from announce-ip
}

type monitored struct {
	line       int
	name, port string
}

// sentinelFaults returns one fault for each master that a Redis Sentinel configuration monitors, with the
// equivalent settings. It returns nil for any other file.
func sentinelFaults(name, text string) (faults Faults) {
	f := readSentinelFile(text)
	for _, m := range f.masters {
		nodes := "every node"
		if len(f.masters) > 1 {
			nodes = "every node of a separate cluster for " + quoteWord(m.name)
		}
		faults = append(faults, Fault{
			Where: fmt.Sprintf("%s:%d", name, m.line), Problem: "this is a Redis Sentinel configuration",
			Remedy: fmt.Sprintf("%s. Instead of this file, give %s these settings: %s", sentinelRemedy, nodes, strings.Join(f.settings(m), ", ")),
		})
	}
	return faults
}

func readSentinelFile(text string) *sentinelFile {
	f := &sentinelFile{values: map[string]string{}, logins: map[string]bool{}}
	number := 0
	for line := range strings.Lines(text) {
		number++
		words, err := lineWords(line)
		switch {
		case err != nil || len(words) < 2:
		case !strings.EqualFold(words[0], "sentinel"):
			f.values[strings.ToLower(words[0])] = words[1]
		case len(words) >= 5 && strings.EqualFold(words[1], "monitor"):
			f.masters = append(f.masters, monitored{number, words[2], words[4]})
		case len(words) >= 4 && strings.EqualFold(words[1], "auth-pass"):
			f.logins[words[2]] = true
		case len(words) >= 3 && strings.EqualFold(words[1], "announce-ip"):
			f.host = words[2]
		}
	}
	return f
}

// settings returns the lines for a cluster that replaces one master. It never shows a password.
func (f *sentinelFile) settings(m monitored) []string {
	port, dataPorts := cmp.Or(f.values["port"], "26379"), "port "+quoteWord(m.port)
	if port == "0" {
		port, dataPorts = cmp.Or(f.values["tls-port"], "26379"), "port 0, tls-port "+quoteWord(m.port)
	}
	list := []string{"sentinel-port " + quoteWord(port), "sentinel-master-name " + quoteWord(m.name), dataPorts}
	if f.values["requirepass"] != "" {
		list = append(list, "sentinel-password <this file's requirepass>")
	}
	if f.logins[m.name] {
		list = append(list, "requirepass <this file's auth-pass>")
	}
	if f.host != "" {
		list = append(list, "advertise <the node's own address, such as "+quoteWord(f.host)+">")
	}
	return list
}
