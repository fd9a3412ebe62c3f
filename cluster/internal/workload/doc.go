// Package workload owns the statistics of the commands that a node runs: their moving average, the prefixes that
// transactions use, and the transactions that are costly. Splits and colocation are decided from them.
package workload
