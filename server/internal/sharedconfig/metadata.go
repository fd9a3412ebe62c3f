package sharedconfig

import (
	"maps"
	"slices"
	"strconv"

	"github.com/cachedserver/cached/cluster/meta"
)

// The tables of meta.State hold the shared configuration in these forms:
//
//	Settings   name -> value, as given to CONFIG SET
//	Users      name -> rules in the form of ACL LIST; "" for a deleted user
//	Functions  library name -> code
//	Scripts    SHA1 -> text; flushCountKey -> number of SCRIPT FLUSH calls
//	Prefixes   URL-escaped prefix -> rule in the form of command.SaidOf

const (
	// flushCountKey is the entry of State.Scripts that counts flushes instead of holding a script.
	flushCountKey = "dropped"

	// These limit the scripts in the metadata. A joining node gets any others from the clients that run them.
	maxScripts     = 1024
	maxScriptBytes = 4 << 20
)

// command encodes the change for the metadata group. Changes to users and libraries are conditional:
// they fail if the entries that they name no longer match s.
func (ch *change) command(s *meta.State) meta.Command {
	switch {
	case ch.replicas == s.Replicas && s.Replicas != 0:
		return meta.Command{}
	case ch.replicas != 0:
		return meta.Command{Kind: meta.SetReplicas, Generation: uint64(ch.replicas)}
	case ch.settings != nil:
		return meta.Command{Kind: meta.SetSettings, Names: ch.settings}
	case ch.users != nil:
		return meta.Command{Kind: meta.SetUsers, Names: ch.users, Was: valuesOf(ch.users, s.Users)}
	case ch.libraries != nil:
		return ch.libraryCommand(s)
	case ch.flushScripts:
		return flushScriptsCommand(s)
	}
	return addScriptsCommand(s, ch.scripts)
}

// valuesOf returns the value in table of each key of names, or "" if it has none.
func valuesOf(names, table map[string]string) map[string]string {
	was := make(map[string]string, len(names))
	for name := range names { // order: the result is a map
		was[name] = table[name]
	}
	return was
}

func (ch *change) libraryCommand(s *meta.State) meta.Command {
	cmd := meta.Command{Kind: meta.SetFunctions, Names: map[string]string{}, Was: valuesOf(ch.libraries, s.Functions)}
	for _, name := range slices.Sorted(maps.Keys(ch.libraries)) {
		if code := ch.libraries[name]; code != "" {
			cmd.Names[name] = code
		} else {
			cmd.Forget = append(cmd.Forget, name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.Functions)) {
		if _, named := ch.libraries[name]; ch.flushLibraries && !named {
			cmd.Forget = append(cmd.Forget, name)
		}
	}
	return cmd
}

// addScriptsCommand adds scripts, and removes others if the limits are exceeded.
func addScriptsCommand(s *meta.State, scripts map[string]string) meta.Command {
	cmd := meta.Command{Kind: meta.SetScripts, Names: map[string]string{}}
	n, bytes := len(s.Scripts), 0
	for _, text := range s.Scripts { // order: a sum
		bytes += len(text)
	}
	for sha, body := range scripts { // order: a sum
		if s.Scripts[sha] == "" {
			cmd.Names[sha] = body
			n, bytes = n+1, bytes+len(body)
		}
	}
	if len(cmd.Names) == 0 {
		return cmd
	}
	for _, sha := range slices.Sorted(maps.Keys(s.Scripts)) {
		if n <= maxScripts && bytes <= maxScriptBytes {
			break
		}
		if sha != flushCountKey {
			cmd.Forget = append(cmd.Forget, sha)
			n, bytes = n-1, bytes-len(s.Scripts[sha])
		}
	}
	return cmd
}

// flushScriptsCommand removes all scripts. It increments the flush count, so that every node notices.
func flushScriptsCommand(s *meta.State) meta.Command {
	flushes, _ := strconv.Atoi(s.Scripts[flushCountKey])
	cmd := meta.Command{
		Kind: meta.SetScripts, Names: map[string]string{flushCountKey: strconv.Itoa(flushes + 1)},
		Was: map[string]string{flushCountKey: s.Scripts[flushCountKey]},
	}
	for _, sha := range slices.Sorted(maps.Keys(s.Scripts)) {
		if sha != flushCountKey {
			cmd.Forget = append(cmd.Forget, sha)
		}
	}
	return cmd
}

// diff returns the change that takes a node from one state to the next.
func diff(previous, next *meta.State) change {
	ch := change{
		replicas:     next.Replicas,
		settings:     changedEntries(previous.Settings, next.Settings),
		users:        changedEntries(previous.Users, next.Users),
		libraries:    changedEntries(previous.Functions, next.Functions),
		flushScripts: previous.Scripts[flushCountKey] != next.Scripts[flushCountKey],
		scripts:      changedEntries(previous.Scripts, next.Scripts),
	}
	if ch.flushScripts {
		ch.scripts = maps.Clone(next.Scripts)
	}
	delete(ch.scripts, flushCountKey)
	for name := range previous.Functions { // order: the result is a map
		if next.Functions[name] == "" {
			ch.libraries[name] = ""
		}
	}
	return ch
}

// changedEntries returns the entries of next that are new or have a different value.
func changedEntries(previous, next map[string]string) map[string]string {
	changed := map[string]string{}
	for name, value := range next { // order: the result is a map
		if old, ok := previous[name]; !ok || old != value {
			changed[name] = value
		}
	}
	return changed
}
