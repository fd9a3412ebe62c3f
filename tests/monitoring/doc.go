// Package monitoring tests what a node reports about itself: INFO, the HTTP port, the console and the
// alert rules. The metrics of a cluster are tested in package clustered.
package monitoring
