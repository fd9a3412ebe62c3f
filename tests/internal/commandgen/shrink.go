package commandgen

import "slices"

// Shrink returns a subsequence of steps that still fails, and that passes if any one step is removed.
func Shrink[T any](steps []T, fails func([]T) bool) []T {
	for size := max(1, len(steps)/2); ; size = max(1, size/2) {
		before := len(steps)
		for i := 0; i+size <= len(steps); {
			if shorter := slices.Concat(steps[:i], steps[i+size:]); fails(shorter) {
				steps = shorter
			} else {
				i += size
			}
		}
		if size == 1 && len(steps) == before {
			return steps
		}
	}
}
