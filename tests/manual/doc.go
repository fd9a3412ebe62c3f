// Package manual runs the command lines of the documents, page by page, so that what a
// reader types works. Blocks of code say what they are behind their fence:
//
//	sh                  typed into a shell, line by line
//	sh not-run=REASON   only checked, since it needs what a test has not: see reasons
//	console             what is typed, behind $, and what it answers
//	redis               sent to a node
//
// A block without a word there is a drawing, and has no command lines.
//
// The README and the tutorial start their own nodes; other pages get a one-node cluster. Each line
// is repeated until it succeeds, as a reader would wait for a cluster to form. Ports are
// replaced by free ones, and "go test" and "make" are checked, not run.
//
// Running them is a long test (TESTS=long); every run checks that the shell can read each
// line and that the settings, packages, tests and targets in it exist.
package manual
