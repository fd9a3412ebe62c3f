//go:build race

package servertest

// UnderRace tells whether the race detector looks on.
const UnderRace = true
