package sharedconfig

import (
	"slices"

	"github.com/cachedserver/cached/server/script"
)

// LoadLibrary adds a function library and returns its name.
func (s *Store) LoadLibrary(code string, mode script.Mode) (name string, err error) {
	err = s.backend.commit(nil, func() (change, error) {
		var err error
		name, err = s.o.Scripts.PlanOne(code, mode)
		return change{libraries: map[string]string{name: code}}, err
	})
	return name, err
}

// DeleteLibrary deletes a function library. An unknown name is an error unless missingOK is set.
func (s *Store) DeleteLibrary(name string, missingOK bool) error {
	return s.backend.commit(nil, func() (change, error) {
		if !missingOK && !slices.ContainsFunc(s.o.Scripts.Libraries(), func(lib *script.Library) bool { return lib.Name == name }) {
			return change{}, errNoLibrary
		}
		return change{libraries: map[string]string{name: ""}}, nil
	})
}

// RestoreLibraries adds function libraries atomically. With flush, it deletes all other libraries.
func (s *Store) RestoreLibraries(codes []string, mode script.Mode, flush bool) error {
	return s.backend.commit(nil, func() (change, error) {
		names, err := s.o.Scripts.Plan(codes, mode, flush)
		if err != nil {
			return change{}, err
		}
		ch := change{libraries: map[string]string{}, flushLibraries: flush}
		for i, name := range names {
			ch.libraries[name] = codes[i]
		}
		return ch, nil
	})
}

// ReplaceLibraries atomically replaces the function libraries of a namespace.
func (s *Store) ReplaceLibraries(space string, codes []string) error {
	return s.backend.commit(nil, func() (change, error) {
		names, err := s.o.Scripts.Plan(codes, script.Append, true)
		ch := change{libraries: map[string]string{}}
		for _, lib := range s.o.Scripts.Libraries() {
			if lib.Namespace == space {
				ch.libraries[lib.Name] = ""
			}
		}
		for i, name := range names {
			ch.libraries[name] = codes[i]
		}
		return ch, err
	})
}

// LoadScript adds a script and returns its SHA1.
func (s *Store) LoadScript(body string) (sha string, err error) {
	loaded, err := s.o.Scripts.Load(body)
	if err != nil {
		return "", err
	}
	return loaded.SHA, s.backend.commit(nil, func() (change, error) {
		return change{scripts: map[string]string{loaded.SHA: body}}, nil
	})
}

// FlushScripts deletes all scripts.
func (s *Store) FlushScripts() error {
	return s.backend.commit(nil, func() (change, error) { return change{flushScripts: true}, nil })
}
