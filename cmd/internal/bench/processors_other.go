//go:build !linux

package bench

import "errors"

var errPin = errors.New("--scale requires Linux, because it pins the load generator and the server to separate CPUs")

func processors() ([][]int, error) { return nil, errPin }

func pin([]int) error { return errPin }
