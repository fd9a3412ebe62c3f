//go:build !linux

package bench

import "errors"

var errPin = errors.New("pinning the load generator and the server to separate CPUs requires Linux")

func processors() ([][]int, error) { return nil, errPin }

func pin([]int) error { return errPin }
