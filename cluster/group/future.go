package group

import (
	"reflect"

	"github.com/hashicorp/raft"
)

// awaitFuture is f.Error that also ends, with raft.ErrRaftShutdown, when stopped is closed. One
// goroutine may wait for a future.
//
// Raft never answers an entry that is in one of its queues when it shuts down. Its futures have an
// exported field for that case, but their types are not exported, and it sets the field only in some.
func awaitFuture(f raft.Future, stopped chan struct{}) error {
	if v := reflect.Indirect(reflect.ValueOf(f)); v.Kind() == reflect.Struct {
		if field := v.FieldByName("ShutdownCh"); field.CanSet() && field.Type() == reflect.TypeOf(stopped) {
			field.Set(reflect.ValueOf(stopped))
		}
	}
	return f.Error()
}
