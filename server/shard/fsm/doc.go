// Package fsm is the state machine of a partition.
package fsm
