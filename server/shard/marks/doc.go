// Package marks records which keys of a partition have changed since its mirrors last confirmed them. The marks are
// replicated state, so a new leader knows what is still to be sent. Package mirror sends it.
package marks
