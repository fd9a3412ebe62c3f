// Package nodetest starts whole nodes for the tests of package cluster and of its components. The nodes replicate a toy
// machine of counters, over loopback or in virtual time.
package nodetest
