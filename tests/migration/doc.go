// Package migration tests cached migrate with real servers on both sides.
package migration
