// Package settings tests every setting in config.Chapters on real processes: a standalone node
// and a member of a three-node cluster, both with full memory.
//
// A seeded sequence changes settings by CONFIG SET and by SIGHUP. Changes accumulate, so the
// settings are also tested in combination. Each change must take effect on the right nodes, or be
// refused for a listed reason. INFO, a write and CONFIG REWRITE must work after each change, and
// all values must survive a restart. A failing sequence is minimized and printed.
//
// By default, the test makes one change to each honoured setting that can change at run time.
// TESTS=long changes all settings in both ways. DURATION=15m runs new seeds for that long, and
// DURATION=1ns TEST_SEED=n repeats a seed.
// SETTINGS="save hz" limits a run to the named settings.
package settings
