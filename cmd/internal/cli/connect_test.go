package cli

import (
	"testing"

	"github.com/cachedserver/cached/cmd/internal/load"
)

func TestMirrorsNeedTheSameDatabasesForEachApplication(t *testing.T) {
	source := []load.User{load.ParseUser("user shop namespace=shop db=2,3")}
	for target, refused := range map[string]bool{
		"user shop namespace=shop db=2,3": false,
		"user blog namespace=blog db=4,5": false,
		"user shop namespace=shop db=4,5": true,
		"user blog namespace=blog db=3,4": true,
	} {
		if err := compareOwners(source, []load.User{load.ParseUser(target)}); (err != nil) != refused {
			t.Errorf("with %q on the target: %v", target, err)
		}
	}
}
