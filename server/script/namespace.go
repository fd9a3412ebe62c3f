package script

import (
	"strings"

	"github.com/cachedserver/cached/internal/namespace"
	"github.com/cachedserver/cached/protocol"
)

// The first line of a library names its namespace, as in "#!lua name=mylib namespace=shop". Files, backups and replicas
// store only the code, so they keep the namespace too.
const namespaceField = "namespace="

func qualify(space, name string) string {
	return string(namespace.Scope{Name: space}.Function([]byte(name)))
}

// StoredCode returns the code to store for a library that a user loads. Only a user who reaches all namespaces may name one.
func StoredCode(scope namespace.Scope, code string) (string, error) {
	if scope.All {
		return code, nil
	}
	if line, rest, found := strings.Cut(code, "\n"); found && scope.Name != "" {
		code = line + " " + namespaceField + scope.Name + "\n" + rest
	}

	lib, _, err := metadata(code)
	if err == nil && lib.Namespace != scope.Name {
		err = protocol.Errorf(textMetadata, namespaceField+lib.Namespace)
	}
	return code, err
}

// LibrariesIn returns the libraries that a user reaches, with the names and the code that it has given them.
func (it *Interpreter) LibrariesIn(scope namespace.Scope) (libs []*Library) {
	for _, lib := range it.Libraries() {
		if !scope.Reaches(lib.Namespace) {
			continue
		}
		if scope.Name != "" {
			lib = &Library{
				Name: strings.TrimPrefix(lib.Name, scope.Name+"/"), Functions: lib.Functions,
				Code: strings.Replace(lib.Code, " "+namespaceField+scope.Name, "", 1),
			}
		}
		libs = append(libs, lib)
	}
	return libs
}
