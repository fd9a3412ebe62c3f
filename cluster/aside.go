package cluster

import (
	"errors"
	"fmt"
	"os"
	"strconv"
)

// Nothing that a start finds in the dir is deleted because it does not fit: it is moved
// aside, under the name it had and "was". What the cluster has again is removed later
// (removeRecoverableLogs); the rest is a person's to delete.

// asideSuffix is of the newest; older ones have a number behind it.
const (
	asideSuffix = ".was"
	asideMost   = 5
)

var errTooManyAside = errors.New("the data directory holds too many old copies of cluster files. Delete the copies that you no longer need, then restart the node")

// setAside moves a file or folder out of the way and tells its new name.
func setAside(path string) (to string, err error) {
	to = path + asideSuffix
	if err := freeName(to); err != nil {
		return "", err
	}
	if err := os.Rename(path, to); err != nil {
		return "", fmt.Errorf("cluster: %w", err)
	}
	return to, nil
}

// freeName gives what has a name already the next free number.
func freeName(name string) error {
	if _, err := os.Lstat(name); errors.Is(err, os.ErrNotExist) {
		return nil
	}
	for i := 2; i <= asideMost; i++ {
		next := name + "." + strconv.Itoa(i)
		if _, err := os.Lstat(next); !errors.Is(err, os.ErrNotExist) {
			continue
		}
		if err := os.Rename(name, next); err != nil {
			return fmt.Errorf("cluster: %w", err)
		}
		return nil
	}
	return fmt.Errorf("cluster: %s and %s.2 to %s.%d already exist: %w", name, name, name, asideMost, errTooManyAside)
}
