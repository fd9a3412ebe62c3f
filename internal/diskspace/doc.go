// Package diskspace measures the free space of a file system, and calculates the space that a node needs.
package diskspace
