// Package status derives the status of a cluster, with its problems and their remedies, from the metadata and from the
// accounts of the members.
//
// It owns no state. Build reads only its Input, which package cluster collects.
package status
