package acl

import "fmt"

// applicationRules are the keys, channels and commands that stock applications need. The SDK reads INFO and PREFIX LIST
// to check that its keys are safe, and Sentinel clients need ROLE. Frameworks use the remaining commands to clear their
// cache, find their workers, check the eviction policy and enable keyspace notifications.
const applicationRules = "~* &* +@all -@dangerous +info +role +prefix|list +keys +sort +sort_ro +client|list +config|get " +
	"+" + setsEvents + " +flushdb|cache"

// SharedUser is the user that cached init creates for programs.
const SharedUser = "app"

// SharedRules are the rules of SharedUser. It loses a database as soon as an application's user
// lists it, and regains it when that user is deleted. PREFIX SET lets the SDK protect its keys.
const SharedRules = applicationRules + " +prefix|set freedbs"

// ApplicationRules returns the rules of an application's user, without "on" and a password. Spaces separate them. The
// name must pass namespace.Valid. ACL GETUSER reports it in the field "namespace", and the databases in "databases".
func ApplicationRules(name string, stateDB, cacheDB int) string {
	return fmt.Sprintf("%s db=%d,%d namespace=%s", applicationRules, stateDB, cacheDB, name)
}
