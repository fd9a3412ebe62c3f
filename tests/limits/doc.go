// Package limits tests that nodes stay within maxmemory and their client limits, under any workload
// and with misbehaving clients.
package limits
