package budget

// LargestEviction returns the most memory that a node frees for a single write.
func LargestEviction(maxMemory int64) int64 { return max(maxMemory/largestShare, minLargest) }
