// Command validate reads Kubernetes manifests, as helm template writes them, into Kubernetes'
// own types. A field that they do not have, or of another type, is an error.
package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"

	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
	policy "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/json"
	"k8s.io/apimachinery/pkg/util/yaml"
)

func main() {
	n, err := validate(os.Stdin)
	if err == nil && n == 0 {
		err = errors.New("no manifests")
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "validate:", err)
		os.Exit(1)
	}
	fmt.Println(n, "manifests are valid")
}

func validate(manifests io.Reader) (n int, err error) {
	// Only the chart's API groups are registered, because compiling all of them takes minutes.
	// A manifest of another group is an error.
	scheme := runtime.NewScheme()
	if err := errors.Join(core.AddToScheme(scheme), apps.AddToScheme(scheme), policy.AddToScheme(scheme)); err != nil {
		return 0, err
	}
	strict := json.NewSerializerWithOptions(json.DefaultMetaFactory, scheme, scheme, json.SerializerOptions{Yaml: true, Strict: true})
	for documents := yaml.NewYAMLReader(bufio.NewReader(manifests)); ; {
		text, err := documents.Read()
		if err == io.EOF {
			return n, nil
		}
		if err != nil {
			return n, err
		}
		switch _, kind, err := strict.Decode(text, nil, nil); {
		case runtime.IsMissingKind(err): // comments alone
		case err != nil:
			return n, fmt.Errorf("%v: %w", kind, err)
		default:
			n++
		}
	}
}
