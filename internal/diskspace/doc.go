// Package diskspace measures the free space of a file system.
package diskspace
