package cli

import (
	"testing"

	"github.com/cachedserver/cached/internal/retention"
	"github.com/cachedserver/cached/server/activity"
)

func TestPreviewOfTheDefaultPolicyKeepsCollectionsAndIntegersWithoutATTL(t *testing.T) {
	for class, want := range map[activity.KeyClass]bool{
		{}: true, {Integer: true}: false, {Collection: true}: false, {Integer: true, HasTTL: true}: true, {Collection: true, HasTTL: true}: true,
	} {
		if got := (evictionState{policy: retention.ValuesOnly}).evicts("", class); got != want {
			t.Errorf("%+v: evictable is %t", class, got)
		}
	}
}
