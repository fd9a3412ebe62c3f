package health

import "fmt"

// Space compares the disk of a node that has a WAL with the node's needs. Sizes are in bytes, and data is
// uncompressed. The zero value means that the space is unknown.
type Space struct {
	Available int64 `json:"available"`         // the node's share of the free space, plus its own files
	Needed    int64 `json:"needed"`            // for the data that fits into maxmemory, or the protected data beside a cache database
	Holds     int64 `json:"holds"`             // the data above which keys are evicted for the disk
	Evicts    bool  `json:"evicts,omitempty"`  // the data has reached Holds
	Refuses   bool  `json:"refuses,omitempty"` // the disk is full, and some of the node's partitions accept only deletions

	Others    int  `json:"others,omitempty"`    // the other nodes on the same file system
	Exhausted bool `json:"exhausted,omitempty"` // the disk is still full, although the node has given up its recovery space

	Room     int64 `json:"-"` // Holds after compression
	Exceeded bool  `json:"-"` // the node has more data than Holds, and can still write
}

// TooSmall reports whether the disk limits the data before maxmemory does.
func (s Space) TooSmall() bool { return s.Available < s.Needed }

// Describe explains TooSmall.
func (s Space) Describe(node string) string {
	if s.Others > 0 {
		node += fmt.Sprintf(", which %d nodes share,", s.Others+1)
	}
	return fmt.Sprintf("the disk of %s has %d MiB for it, but the node needs %d MiB. The disk, not maxmemory, limits its data to %d MiB",
		node, s.Available>>20, s.Needed>>20, s.Holds>>20)
}

// SpaceRemedy is the fix for a disk that is too small.
const SpaceRemedy = "enlarge the disk, free up space on it, or store less data (docs/operate/sizing.md#disk)"
