package load

import (
	"strings"

	"github.com/cachedserver/cached/internal/retention"
)

// ReadLibraries returns the code of a server's function libraries, by name.
func ReadLibraries(ask retention.Ask) (map[string]string, error) {
	r, err := ask("FUNCTION", "LIST", "WITHCODE")
	libraries := map[string]string{}
	for _, lib := range r.Elems {
		fields := map[string]string{}
		for i := 0; i+1 < len(lib.Elems); i += 2 {
			fields[string(lib.Elems[i].Str)] = string(lib.Elems[i+1].Str)
		}
		libraries[fields["library_name"]] = fields["library_code"]
	}
	return libraries, err
}

// LibraryName returns the name under which an operator sees a library, such as "shop/mylib".
func LibraryName(code string) string {
	return strings.TrimPrefix(libraryField(code, "namespace")+"/"+libraryField(code, "name"), "/")
}

// libraryField returns a field of a library's first line: #!lua name=NAME namespace=NAMESPACE.
func libraryField(code, field string) string {
	first, _, _ := strings.Cut(code, "\n")
	for _, word := range strings.Fields(first) {
		if value, ok := strings.CutPrefix(word, field+"="); ok {
			return value
		}
	}
	return ""
}
